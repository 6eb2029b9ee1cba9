import json
from pathlib import Path
from types import SimpleNamespace

import httpx
import pytest

from holdfast import AsyncHoldfast, Holdfast, _job, _lease
from support import TIMEOUT_S, Customer, Network, Server


def pytest_addoption(parser):
    parser.addoption("--report", help="write a report in Vitest's format, for scripts/dev/count-tests.ts")


def pytest_terminal_summary(terminalreporter, config):
    if config.getoption("--report") is None:
        return
    results = [
        {"fullName": report.nodeid, "status": status, "failureMessages": [report.longreprtext[-1200:]]}
        for outcome, status in (("passed", "passed"), ("failed", "failed"), ("error", "failed"))
        for report in terminalreporter.stats.get(outcome, [])
    ]
    path = Path(config.getoption("--report"))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"testResults": [{"name": "python", "assertionResults": results}]}))


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    server = Server(tmp_path_factory.mktemp("data"))
    yield server
    server.kill()


@pytest.fixture(autouse=True)
def lease_clock(monkeypatch):
    """The clock on which the SDK tracks leases. It stands still until a test adds to `now_s`."""
    clock = SimpleNamespace(now_s=0, monotonic=lambda: clock.now_s)
    monkeypatch.setattr(_lease, "time", clock)
    return clock


@pytest.fixture(autouse=True)
def patient_cancellation(monkeypatch):
    """Lets a test read a cancelled job's settlement, however slow the machine is."""
    monkeypatch.setattr(_job, "CANCELLED_WAIT_S", TIMEOUT_S)


@pytest.fixture
def customer(server):
    return Customer(server)


@pytest.fixture
def network():
    with Network() as network:
        yield network


@pytest.fixture
def errors():
    """What `on_error` received. A test must remove the errors that it expects."""
    errors = []
    yield errors
    assert errors == []


@pytest.fixture
def options(server, network, errors):
    return {**server.options, "http_client": httpx.Client(transport=network), "on_error": errors.append}


@pytest.fixture
def client(options):
    with Holdfast(**options) as client:
        yield client


@pytest.fixture
def async_client(options):
    return AsyncHoldfast(**options)
