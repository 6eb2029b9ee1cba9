import asyncio
import contextlib

import pytest

from holdfast import HoldfastApiError, HoldfastJobError, HoldfastRefusalError
from support import LEASE_MS

ENDINGS = [
    (None, None, "completed", 120),
    (None, ZeroDivisionError, "failed", 0),
    (None, asyncio.CancelledError, "cancelled", 0),
    (2, None, "completed", 80),
    (0, None, "completed", 0),
    (1, ZeroDivisionError, "failed", 40),
    (5, None, "completed", 120),
]


@pytest.fixture(scope="module", autouse=True)
def image_rate(server):
    server.operator.request("PUT", "/kinds/image", json={"feature": "tokens", "units": 40})


@pytest.fixture
def images(customer):
    return {"customer": customer.id, "kind": "image", "count": 3}


@pytest.mark.parametrize(("reported", "error", "status", "billed"), ENDINGS)
def test_what_each_ending_bills(
    client, async_client, customer, images, errors, reported, error, status, billed
):
    def work(job):
        assert job.held_units == 120
        if reported is not None:
            job.report(count=reported)
        if error:
            raise error

    def ending():
        return pytest.raises(error) if error else contextlib.nullcontext()

    async def run_async():
        with ending():
            async with async_client.run(**images) as job:
                work(job)

    with ending(), client.run(**images) as job:
        work(job)
    asyncio.run(run_async())
    assert customer.endings() == [(status, billed)] * 2
    assert [each.code for each in errors] == (["capped"] * 2 if (reported or 0) > 3 else [])
    errors.clear()


@pytest.mark.parametrize(
    ("misuse", "error", "message"),
    [
        (lambda job: job.charge(1), TypeError, "started with a count"),
        (lambda job: job.report(40), TypeError, "started with a count"),
        (lambda job: job.report(40, count=1), TypeError, "started with a count"),
        (lambda job: job.report(count=1.5), ValueError, "count must be an integer"),
        (lambda job: job.start(units=1), HoldfastApiError, "cannot have children"),
    ],
)
def test_a_job_with_a_count_refuses_misuse_and_goes_on(client, customer, images, misuse, error, message):
    with client.run(**images) as job, pytest.raises(error, match=message):
        misuse(job)
    assert customer.endings() == [("completed", 120)]


def test_a_run_in_units_takes_children_with_counts_but_no_reported_count(client, customer):
    with client.run(customer=customer.id, units=200) as run:
        with run.run(kind="image", count=3) as child:
            child.report(count=2)
        run.start(kind="image", count=3).settle("completed")
        with pytest.raises(HoldfastRefusalError):
            run.start(kind="image", count=1)
        with pytest.raises(TypeError, match="started with units"):
            run.report(count=1)
    assert customer.used_and_held() == (200, 0)


def test_a_kept_job_is_settled_once_with_its_used_count(client, customer, images):
    job_id = client.jobs.hold(**images, key="batch")["job"]["id"]
    ending = {"customer": customer.id, "outcome": "completed"}
    with pytest.raises(HoldfastApiError, match="usedCount"):
        client.jobs.settle(job_id, **ending, used_units=0)
    with pytest.raises(ValueError, match="used_count"):
        client.jobs.settle(job_id, **ending, used_count=0.5)
    assert [client.jobs.settle(job_id, **ending, used_count=2)["replayed"] for _ in range(2)] == [False, True]
    assert customer.used_and_held() == (80, 0)


def test_a_count_that_is_settled_after_its_lease_expired_raises(client, customer, images, server):
    with (
        pytest.raises(HoldfastJobError, match="0 of 120 units") as raised,
        client.run(**images, lease_ms=LEASE_MS),
    ):
        server.advance(LEASE_MS + 1)
    assert (raised.value.code, customer.used_and_held()) == ("lease_lost", (0, 0))


def test_events_take_a_count(client, customer, images):
    client.events.record([{**images, "key": "a"}])
    assert client.events.enforce(**images, key="b") == {"status": "recorded"}
    with pytest.raises(HoldfastRefusalError):
        client.events.enforce(**{**images, "count": 1000}, key="c")
    assert customer.used_and_held() == (240, 0)


@pytest.mark.parametrize("amount", [{}, {"units": 1, "count": 1}])
def test_a_hold_or_an_enforced_event_needs_one_amount(client, customer, amount):
    for send in (client.jobs.hold, client.events.enforce):
        with pytest.raises(TypeError, match="either units"):
            send(customer=customer.id, key="a", kind="image", **amount)


def test_the_kinds_are_listed(client):
    assert [(kind["key"], kind["units"]) for kind in client.kinds.list()["kinds"]] == [("image", 40)]


def test_a_job_in_units_uses_the_feature_of_its_kind(server, client):
    server.operator.request("PUT", "/features/credits", json={"name": "Credits"})
    server.operator.request("PUT", "/kinds/video", json={"feature": "credits", "units": 30})
    server.operator.request("PUT", "/plans/credits", json={"name": "Credits", "limits": {"credits": 1000}})
    client.customers.get_or_create("buyer", plan="credits")
    with client.run(customer="buyer", kind="video", units=500) as job:
        job.report(400)
    client.events.record([{"customer": "buyer", "key": "clip", "kind": "video", "units": 100}])
    assert client.usage.get(customer="buyer", feature="credits")["usedUnits"] == 500
