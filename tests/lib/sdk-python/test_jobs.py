import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from holdfast import Charge, Holdfast, HoldfastApiError, HoldfastJobError, HoldfastRefusalError, _held_job
from support import LIMIT, TIMEOUT_S, eventually


@pytest.mark.parametrize(
    ("fields", "charges", "reported", "ending"),
    [
        ({}, [], None, ("completed", 0)),
        ({}, [30, 20], None, ("completed", 50)),
        ({}, [30], 80, ("completed", 80)),
        ({}, [30], 10, ("completed", 30)),
        ({}, [90, 90], None, ("completed", 180)),
        ({}, [], 500, ("completed", 500)),
        ({}, [LIMIT + 1], None, ("capped", LIMIT)),
        ({"extend": False}, [90, 90], None, ("capped", 100)),
        ({"key": None, "metadata": {"team_name": "a"}, "lease_ms": 50_000}, [1], None, ("completed", 1)),
    ],
)
def test_a_job_bills_what_it_charged_or_reported(client, customer, fields, charges, reported, ending):
    with client.run(customer=customer.id, units=100, **fields) as job:
        assert customer.used_and_held() == (0, 100)
        for units in charges:
            job.charge(units)
        if reported is not None:
            job.report(reported)
    assert customer.endings() == [ending]
    assert customer.used_and_held() == (ending[1], 0)
    assert customer.job(job.id)["metadata"] == fields.get("metadata", {})


@pytest.mark.parametrize(("kind", "status"), [(RuntimeError, "failed"), (KeyboardInterrupt, "cancelled")])
def test_a_block_that_raises_is_billed(client, customer, kind, status):
    with pytest.raises(kind), client.run(customer=customer.id, units=100) as job:
        job.report(40)
        raise kind
    assert customer.endings() == [(status, 40)]


def test_a_refused_job_does_not_run(client, customer):
    with pytest.raises(HoldfastRefusalError) as raised, client.run(customer=customer.id, units=LIMIT + 1):
        pytest.fail("The block ran")
    assert (raised.value.code, raised.value.problem["freeUnits"]) == ("limit_reached", LIMIT)


def test_work_runs_once_per_key(client, customer):
    options = {"customer": customer.id, "units": 1, "key": "once"}
    with client.run(**options), pytest.raises(HoldfastJobError) as running:
        client.start(**options)
    with pytest.raises(HoldfastJobError) as ended:
        client.start(**options)
    assert (running.value.code, ended.value.code) == ("job_running", "job_ended")


@pytest.mark.parametrize("action", ["jobs", "extend", "charge", "settle"])
def test_a_lost_response_bills_once(client, customer, network, action):
    network.lose_next_response(action)
    with client.run(customer=customer.id, units=100) as job:
        assert (job.charge(150), job.held_units, job.used_units) == (Charge(150, False), 150, 150)
    assert network.count(action) == 2
    assert customer.endings() == [("completed", 150)]


def test_a_capped_job_refuses_further_charges(client, customer):
    with client.run(customer=customer.id, units=100, extend=False) as job:
        job.raise_if_stopped()
        assert job.charge(101) == Charge(100, True)
        for call in (job.raise_if_stopped, lambda: job.charge(1)):
            with pytest.raises(HoldfastJobError) as raised:
                call()
            assert raised.value.code == "capped"


def test_the_settlement_bills_a_charge_that_failed(client, customer, network):
    network.reject("charge")
    with client.run(customer=customer.id, units=100) as job:
        for call in (lambda: job.charge(70), job.raise_if_stopped):
            with pytest.raises(HoldfastApiError):
                call()
    assert customer.endings() == [("completed", 70)]


def test_a_failed_settlement_raises_unless_the_block_did(client, customer, network, errors):
    network.reject("settle")
    with pytest.raises(HoldfastApiError), client.run(customer=customer.id, units=1):
        pass
    with pytest.raises(RuntimeError), client.run(customer=customer.id, units=1):
        raise RuntimeError
    assert errors.pop().status == 500


def test_a_broken_error_handler_does_not_hide_the_error_of_the_block(options, customer, network, caplog):
    client = Holdfast(**{**options, "on_error": lambda _: 1 / 0})
    network.reject("settle")
    with pytest.raises(RuntimeError), client.run(customer=customer.id, units=1):
        raise RuntimeError
    assert "ZeroDivisionError" in caplog.text


def test_a_job_that_outlives_close_still_settles(server, customer):
    with Holdfast(**server.options) as client, client.run(customer=customer.id, units=100) as job:
        job.report(40)
        client.close()
    assert customer.endings() == [("completed", 40)]


def test_a_job_settles_once(client, customer, network):
    job = client.start(customer=customer.id, units=100)
    with pytest.raises(ValueError, match="outcome"):
        job.settle("done")
    for units in (-1, 1.5, True, "1", 2**53):
        with pytest.raises(ValueError, match="units"):
            job.charge(units)
    job.settle("failed")
    job.settle("completed")
    for call in (job.charge, job.report):
        with pytest.raises(HoldfastJobError, match="already settled"):
            call(1)
    assert (customer.endings(), network.count("settle")) == ([("failed", 0)], 1)


@pytest.mark.parametrize("call", ["charge", "report"])
@pytest.mark.parametrize(
    ("action", "body", "code"),
    [("heartbeat", {"takeOver": True}, "lease_lost"), ("settle", {"outcome": "completed"}, "job_ended")],
)
def test_a_job_that_another_worker_took_or_ended_raises(client, customer, action, body, code, call):
    job = client.start(customer=customer.id, units=100)
    customer.request("POST", f"/jobs/{job.id}/{action}", json=body)
    with pytest.raises(HoldfastJobError) as raised:
        getattr(job, call)(200)
        job.settle("completed")
    assert raised.value.code == code


@pytest.mark.parametrize(("output", "is_valid"), [(7, True), (-7, False), (object(), False)])
def test_invalid_model_details_lose_no_units(client, customer, errors, output, is_valid):
    with client.run(customer=customer.id, units=100) as job:
        job.report(7, estimated=True, model={"name": "m", "tokens": {"output": output}})
    stored = customer.job(job.id)
    assert (stored["usedUnits"], stored["estimated"], "model" in stored) == (7, True, is_valid)
    assert len(errors) == (not is_valid)
    errors.clear()


def test_threads_share_a_job(client, customer):
    with client.run(customer=customer.id, units=10) as job, ThreadPoolExecutor(5) as pool:
        list(pool.map(job.charge, range(10)))
    assert customer.endings() == [("completed", 45)]
    eventually(lambda: not any(each.name.startswith("holdfast") for each in threading.enumerate()))


def test_children_cannot_exceed_their_run(client, customer):
    with client.run(customer=customer.id, units=100) as job:
        with job.run(units=60) as child:
            child.charge(70)
            with pytest.raises(HoldfastRefusalError) as raised:
                job.start(units=31)
        assert raised.value.problem["parentJobId"] == job.id
        assert job.charge(50) == Charge(30, True)
    assert customer.used_and_held() == (100, 0)


def test_a_job_with_a_key_keeps_its_budget(client, customer):
    with client.run(customer=customer.id, units=100) as job:
        key = job.create_key(keep_for_ms=600_000)
        assert key["secret"]
        assert key["job"]["keptUntilMs"] - key["job"]["startedAtMs"] == 600_000
        assert job.charge(101).capped


@pytest.mark.parametrize("call", ["charge", "report"])
def test_a_run_waits_for_the_child_that_holds_its_units(client, customer, network, monkeypatch, call):
    monkeypatch.setattr(_held_job, "CHILDREN_WAIT_S", TIMEOUT_S)
    with ThreadPoolExecutor() as pool, client.run(customer=customer.id, units=100) as job:
        child = job.start(units=100)
        polled = "charge" if call == "charge" else job.id
        pool.submit(lambda: eventually(lambda: network.count(polled) > 1) and child.settle("completed"))
        getattr(job, call)(80)
    assert customer.used_and_held() == (80, 0)


def test_a_run_goes_on_after_its_children_refused_a_charge(client, customer, monkeypatch):
    monkeypatch.setattr(_held_job, "CHILDREN_WAIT_S", 0)
    with client.run(customer=customer.id, units=100) as job:
        with job.run(units=100), pytest.raises(HoldfastRefusalError):
            job.charge(80)
        job.charge(5)
    assert customer.used_and_held() == (85, 0)


def test_a_failed_extension_is_reported_because_it_leaves_usage_unbilled(client, customer, network, errors):
    network.reject("extend")
    with client.run(customer=customer.id, units=100) as job:
        job.report(150)
    assert [errors.pop().code, errors.pop().code] == ["capped", "internal"]
    assert customer.endings() == [("completed", 100)]
