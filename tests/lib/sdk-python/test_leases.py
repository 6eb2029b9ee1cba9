import asyncio
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from holdfast import Charge, Holdfast, HoldfastJobError
from support import LEASE_MS, eventually

WORKER = """
import os, sys
from holdfast import Holdfast

client = Holdfast(base_url=os.environ["HOLDFAST_URL"], api_key=os.environ["HOLDFAST_API_KEY"])
with client.run(customer=sys.argv[1], units=4000, lease_ms=60_000) as job:
    job.charge(1200)
    print("charged", flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def advance(server, lease_clock):
    def advance(ms):
        server.advance(ms)
        lease_clock.now_s += ms // 1000

    return advance


def test_heartbeats_survive_a_blocking_call_and_a_failure(client, async_client, customer, network, advance):
    options = {"customer": customer.id, "units": 4000, "lease_ms": LEASE_MS}
    network.lose_next_response("heartbeat")

    async def work():
        with client.run(**options) as job:
            async with async_client.run(**options) as async_job:
                # This blocks the event loop for longer than a lease.
                for _ in range(2):
                    advance(6000)
                    eventually(lambda: all(j._held._lease.remaining_ms == LEASE_MS for j in (job, async_job)))
                await async_job.charge(3000)
            job.report(2000)

    asyncio.run(work())
    assert customer.endings() == [("completed", 2000), ("completed", 3000)]


def test_a_killed_worker_pays_its_charges_and_its_hold_returns(server, customer):
    command = [sys.executable, "-c", WORKER, customer.id]
    with subprocess.Popen(command, env=server.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as worker:
        assert worker.stdout.readline() == b"charged\n"
        worker.kill()
    assert customer.endings() == [("running", 1200)]

    server.advance(60_000)
    eventually(lambda: server.operator.request("POST", "/ops/sweep") and customer.used_and_held()[1] == 0)
    assert customer.endings() == [("expired", 1200)]
    assert customer.used_and_held() == (1200, 0)


def test_a_disconnected_worker_learns_what_was_not_billed(client, customer, network, advance):
    network.faults["heartbeat"] = lambda _: httpx.Response(502)
    with (
        pytest.raises(HoldfastJobError, match="100 of 3000 units were billed") as settled,
        client.run(customer=customer.id, units=4000, lease_ms=LEASE_MS) as job,
    ):
        job.charge(100)
        job.report(3000)
        advance(LEASE_MS)
        with pytest.raises(HoldfastJobError) as stopped:
            job.raise_if_stopped()
    assert (stopped.value.code, settled.value.code) == ("lease_lost", "lease_lost")
    assert customer.endings() == [("expired", 100)]
    assert customer.used_and_held() == (100, 0)


def test_a_heartbeat_stops_a_job_that_another_worker_took(client, customer):
    job = client.start(customer=customer.id, units=100, lease_ms=LEASE_MS)
    customer.request("POST", f"/jobs/{job.id}/heartbeat", json={"takeOver": True})
    with pytest.raises(HoldfastJobError, match="taken over"):
        eventually(job.raise_if_stopped)


def test_a_server_restart_within_the_lease_loses_nothing(server, options, customer, network):
    # Requests are retried for the whole lease, not only for the client's `retry_for_ms`.
    client = Holdfast(**options, retry_for_ms=0)
    with ThreadPoolExecutor() as pool, client.run(customer=customer.id, units=4000) as job:
        ending = client.start(customer=customer.id, units=4000)
        job.charge(1000)
        ending.report(500)
        server.kill()
        try:
            pending = [pool.submit(job.charge, 2000), pool.submit(ending.settle, "completed")]
            eventually(lambda: network.count("charge") > 3 and network.count("settle") > 2)
        finally:
            server.start()
        assert (pending[0].result(), pending[1].result()["usedUnits"]) == (Charge(2000, False), 500)
    assert customer.endings() == [("completed", 500), ("completed", 3000)]
    assert customer.used_and_held() == (3500, 0)
