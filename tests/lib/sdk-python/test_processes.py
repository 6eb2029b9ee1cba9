"""Forks and exits happen in a process of their own."""

import subprocess
import sys

import pytest

from support import TIMEOUT_S

PRELUDE = """
import atexit, os, sys, threading, httpx
from holdfast import AsyncHoldfast, Holdfast

options = {"base_url": os.environ["HOLDFAST_URL"], "api_key": os.environ["HOLDFAST_API_KEY"]}
client, customer = Holdfast(**options), sys.argv[1]
"""


def run(source, server, customer):
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", PRELUDE + source, customer.id]
    result = subprocess.run(command, env=server.env, capture_output=True, text=True, timeout=TIMEOUT_S)
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout.split()


def test_a_forked_process_cannot_use_or_end_the_job_of_its_parent(server, customer):
    # Both processes would send the same step number, and the server would take the second for a retry.
    source = """
with client.run(customer=customer, units=100) as job:
    if os.fork() == 0:
        for call, argument in ((job.charge, 10), (job.report, 10), (job.settle, "failed")):
            try:
                call(argument)
            except RuntimeError:
                print("refused")
        with job.run(units=5) as child:
            child.charge(5)
        sys.exit()
    os.wait()
    job.charge(10)
"""
    assert run(source, server, customer) == ["refused"] * 3
    assert customer.used_and_held() == (15, 0)


def test_a_forked_process_opens_its_own_connection(server, customer):
    # On a shared connection, each process could read the other's response.
    source = """
send = httpx.HTTPTransport.handle_request
def print_port(transport, request):
    response = send(transport, request)
    print(response.extensions["network_stream"].get_extra_info("client_addr")[1], flush=True)
    return response
httpx.HTTPTransport.handle_request = print_port

client.usage.get(customer=customer)
is_child = os.fork() == 0
if is_child:
    client.usage.get(customer=customer)
else:
    os.wait()
"""
    parent, child = run(source, server, customer)
    assert parent != child


def test_close_does_not_wait_for_the_requests_of_a_parent_process(server, customer):
    source = """
resumed = threading.Event()
hold_back = httpx.MockTransport(lambda _: resumed.wait() and httpx.Response(200, json={}))
client = AsyncHoldfast(**options, http_client=httpx.Client(transport=hold_back))
client.usage.get().close()
if os.fork() == 0:
    import asyncio
    asyncio.run(client.close())
    print("closed")
else:
    os.wait()
    resumed.set()
"""
    assert run(source, server, customer) == ["closed"]


def test_a_stream_that_is_still_open_at_exit_is_settled(server, customer):
    source = """
def stream():
    with client.run(customer=customer, units=100) as job:
        job.report(40)
        yield

chunks = stream()
next(chunks)
"""
    run(source, server, customer)
    assert customer.endings() == [("cancelled", 40)]


def test_a_job_can_be_settled_by_an_exit_handler(server, customer):
    source = """
job = client.start(customer=customer, units=100)
job.report(40)
atexit.register(job.settle, "cancelled")
"""
    run(source, server, customer)
    assert customer.endings() == [("cancelled", 40)]


def test_a_started_job_that_is_never_settled_is_settled_at_exit(server, customer):
    run("client.start(customer=customer, units=100).report(40)", server, customer)
    assert customer.endings() == [("cancelled", 40)]


@pytest.mark.parametrize("lock", ["threading._active_limbo_lock", "job._held._queue._lock"])
@pytest.mark.parametrize(
    ("outer", "ending"),
    [("", "client.close(); os._exit(0)"), ("", ""), ("client,", "")],
    ids=["close", "exit", "own client"],
)
def test_a_generator_that_is_collected_under_a_lock_settles(server, customer, lock, outer, ending):
    source = f"""
import gc

def stream():
    with {outer} client.run(customer=customer, units=100) as job, job.run(units=5) as child:
        child.report(30)
        yield job

gc.disable()
cycle = [stream()]
cycle.append(cycle)
job = next(cycle[0])
del cycle
with {lock}:
    gc.collect()
{ending}
"""
    run(source, server, customer)
    assert customer.used_and_held() == (30, 0)
