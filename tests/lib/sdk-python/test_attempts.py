import math
import re
import threading
from urllib.parse import quote

import pytest

from holdfast import HoldfastJobError
from support import ROOT


def test_the_guides_block_transcribes_and_bills_once(client, customer):
    [block] = re.findall(r"```python\n(.*?)```", (ROOT / "docs/queues.md").read_text(), re.DOTALL)
    saved = []
    scope = {
        "client": client,
        "customer": customer.id,
        "recording_id": 7,
        "math": math,
        "transcribe": lambda _: ("Text", 44.5),
        "save_transcript": lambda *args: saved.append(args),
    }
    for attempt in (0, 0, 1):
        exec(block.replace('"minutes"', '"tokens"'), {**scope, "attempt": attempt})
    assert (saved, customer.used_and_held()) == ([(7, "Text")], (45, 0))


def test_a_later_attempt_replaces_a_running_one(client, customer):
    request = {"customer": customer.id, "key": "work", "units": 30}
    first = client.start(**request)
    second = client.start(**request, attempt=2)
    first.report(20)
    with pytest.raises(HoldfastJobError) as raised:
        first.settle("completed")
    assert raised.value.job["replacedByAttempt"] == 2
    with pytest.raises(HoldfastJobError, match="replaced"):
        client.jobs.settle(first.id, customer=customer.id, outcome="completed", used_units=20)
    second.report(25)
    completed = second.settle("completed")

    third = client.start(**request, attempt=3)
    assert (third.already_completed, third.settle("completed")) == (True, completed)
    with pytest.raises(HoldfastJobError):
        third.report(25)
    assert client.jobs.hold(**request, attempt=4)["job"] == completed
    assert customer.used_and_held() == (25, 0)


def test_an_attempt_needs_a_key(client, customer):
    with pytest.raises(TypeError, match="key"):
        client.start(customer=customer.id, units=1, attempt=1)


def set_limit(client, customer, units):
    client.request("PUT", f"/customers/{quote(customer.id, safe='')}", json={"limits": {"tokens": units}})


def use(client, customer, method, units, **options):
    if method == "jobs.settle":
        job = client.jobs.hold(customer=customer.id, key="work", units=30)["job"]
        settlement = {"customer": customer.id, "outcome": "completed", "used_units": units}
        return client.jobs.settle(job["id"], **settlement, **options)["job"]
    job = client.start(customer=customer.id, units=30, **options)
    job.report(units)
    return job.settle("completed")


@pytest.mark.parametrize("method", ["report", "jobs.settle"])
@pytest.mark.parametrize(
    ("others_hold", "units", "given", "billed"),
    [
        (0, 80, {}, 80),
        (0, 80, {"extend": False}, 30),
        (20, 600, {"max_wait_ms": 20}, 80),
        (60, 100, {"max_wait_ms": 20}, 40),
    ],
)
def test_usage_above_the_hold_is_billed_or_reported(
    client, customer, errors, method, others_hold, units, given, billed
):
    set_limit(client, customer, 100)
    if others_hold:
        client.jobs.hold(customer=customer.id, key="other", units=others_hold)
    job = use(client, customer, method, units, **given)
    assert (job["usedUnits"], job["overCapUnits"]) == (billed, units - billed)
    assert [error.code for error in errors] == (["capped"] if billed < units else [])
    errors.clear()


@pytest.mark.parametrize("method", ["report", "jobs.settle"])
@pytest.mark.parametrize("units", [100, 101, 600])
def test_an_extension_waits_for_another_job(client, customer, errors, method, units):
    set_limit(client, customer, 100)
    other = client.start(customer=customer.id, units=70)
    ending = threading.Timer(0.2, other.settle, ["completed"])
    ending.start()
    assert use(client, customer, method, units)["usedUnits"] == 100
    assert units == 100 or errors.pop().code == "capped"
    ending.join()
