"""Tests the wheel of 0.11.0 in its own process, because it has the same module name as the current SDK."""

import subprocess
import sys

from support import LIMIT, ROOT, SDK, TIMEOUT_S

WHEEL = ROOT / "tests/release/45faa5c5-sdk.whl"

BACKEND = f"""
import asyncio, os, sys
import holdfast, pytest

options = dict(base_url=os.environ["HOLDFAST_URL"], api_key=os.environ["HOLDFAST_API_KEY"])
options.update(timeout_ms={TIMEOUT_S * 1000}, on_error=print)
customer = sys.argv[1]

with holdfast.Holdfast(**options) as client:
    assert client.customers.get_or_create(customer)["created"] is False
    assert client.entitlements.get(customer=customer)["plan"] == "free"
    with client.run(customer=customer, units=500) as run:
        with run.run(units=400) as child:
            child.charge(300)
        assert run.create_key()["secret"]
        run.charge(20)
    client.events.record([dict(key="import", units=700)], customer=customer)
    with pytest.raises(holdfast.HoldfastRefusalError) as refused:
        client.events.enforce(customer=customer, key="over", units={LIMIT})
    print(refused.value.code, refused.value.problem["freeUnits"])

async def extend_hold():
    async with holdfast.AsyncHoldfast(**options) as client, client.run(customer=customer, units=100) as job:
        await job.charge(150)

asyncio.run(extend_hold())
"""

KEPT_HOLD = """
import os, sys

client = holdfast.Holdfast(base_url=os.environ["HOLDFAST_URL"], api_key=os.environ["HOLDFAST_API_KEY"])
job = client.jobs.hold(customer=sys.argv[1], key="video", units=200)["job"]
for _ in range(2):
    settled = client.jobs.settle(job["id"], customer=sys.argv[1], outcome="completed", used_units=140)
    print(settled["replayed"])
"""

PUBLIC_NAMES = """
import inspect
import holdfast

def show(path, value):
    print(path)
    if inspect.isfunction(value) or inspect.ismethod(value):
        for name, parameter in inspect.signature(value).parameters.items():
            print(path, name, parameter.kind)
    elif getattr(value, "__module__", "").startswith("holdfast"):
        for name, member in inspect.getmembers(value):
            if (name == "__init__" and inspect.isclass(value)) or not name.startswith("_"):
                show(f"{path}.{name}", member)

for name in holdfast.__all__:
    show(name, getattr(holdfast, name))
for client in (holdfast.Holdfast, holdfast.AsyncHoldfast):
    show(client.__name__, client(base_url="http://127.0.0.1:9", api_key="unused"))
"""


def run_with(package, server, script, *args):
    check = f"import holdfast; assert holdfast.__file__.startswith({str(package)!r})"
    env = {**server.env, "PYTHONPATH": str(package)}
    command = [sys.executable, "-c", check + script, *args]
    return subprocess.check_output(command, env=env, text=True, timeout=TIMEOUT_S).splitlines()


def test_the_released_sdk_works_against_the_current_server(server, customer):
    output = run_with(WHEEL, server, BACKEND, customer.id)
    assert output == [f"limit_reached {LIMIT - 1020}"]
    assert customer.endings() == [("completed", 20), ("completed", 150), ("completed", 300)]
    assert customer.used_and_held() == (1170, 0)


def test_the_released_sdk_settles_a_kept_hold_once(server, customer):
    assert run_with(WHEEL, server, KEPT_HOLD, customer.id) == ["False", "True"]
    assert customer.used_and_held() == (140, 0)


def test_the_sdk_keeps_its_released_names_and_parameters(server):
    released = set(run_with(WHEEL, server, PUBLIC_NAMES))
    assert "Holdfast.events.enforce" in released
    assert released - set(run_with(SDK, server, PUBLIC_NAMES)) == set()
