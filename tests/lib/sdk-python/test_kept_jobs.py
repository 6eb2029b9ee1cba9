import asyncio
from datetime import timedelta
from uuid import uuid4

import pytest

from holdfast import HoldfastJobError


def test_another_client_settles_a_held_job_once(client, async_client, customer):
    request = {"customer": customer.id, "key": "video", "units": 20, "keep_for_ms": None}
    job = client.jobs.hold(**request)["job"]
    assert job["leaseExpiresAtMs"] - job["startedAtMs"] == 3_600_000
    assert client.jobs.hold(**request)["replayed"]
    for replayed in (False, True):
        settling = async_client.jobs.settle(
            job["id"], customer=customer.id, outcome="completed", used_units=14
        )
        assert asyncio.run(settling)["replayed"] == replayed
    assert customer.used_and_held() == (14, 0)
    with pytest.raises(HoldfastJobError) as raised:
        client.jobs.hold(**request)
    assert raised.value.code == "job_ended"


def test_a_settlement_needs_its_units_and_raises_if_it_is_late(client, customer, server):
    job = client.jobs.hold(customer=customer.id, key="video", units=20, lease_ms=10_000, keep_for_ms=11_000)[
        "job"
    ]
    with pytest.raises((TypeError, ValueError), match="used_units"):
        client.jobs.settle(job["id"], customer=customer.id, outcome="completed", used_units=None)
    server.advance(11_000)
    with pytest.raises(HoldfastJobError) as raised:
        client.jobs.settle(job["id"], customer=customer.id, outcome="completed", used_units=14)
    assert (raised.value.code, customer.used_and_held()) == ("lease_lost", (0, 0))


def test_a_run_takes_typical_holds(client, customer):
    with client.run(customer=customer.id, units=20, holds="typical") as job:
        assert customer.job(job.id)["holds"] == "typical"


@pytest.mark.parametrize("method", ["report", "charge"])
def test_a_run_with_a_held_child_is_not_extended(client, customer, errors, method):
    with client.run(customer=customer.id, units=16) as run:
        child = client.jobs.hold(customer=customer.id, key="child", units=12, parent_job_id=run.id)["job"]
        client.jobs.settle(child["id"], customer=customer.id, outcome="completed", used_units=12)
        getattr(run, method)(100)
    assert customer.used_and_held() == (16, 0)
    # A charge returns `capped` itself.
    assert method == "charge" or errors.pop().code == "capped"


@pytest.mark.parametrize(
    ("fields", "name"), [({"key": uuid4()}, "key"), ({"keep_for_ms": timedelta(hours=1)}, "keepForMs")]
)
def test_a_value_that_is_not_json_is_named(client, customer, fields, name):
    with pytest.raises(TypeError, match=f"^{name}: "):
        client.jobs.hold(**{"customer": customer.id, "key": "video", "units": 20, **fields})
