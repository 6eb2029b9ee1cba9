import contextlib
import os
import queue
import random
import socket
import subprocess
import threading
import time
import uuid
from pathlib import Path

import httpx

from holdfast import Holdfast

ROOT = Path(__file__).parents[3]
SDK = ROOT / "lib/sdk-python"
# The shortest lease that the server accepts.
LEASE_MS = 10_000
LIMIT = 10_000
# Only a test that has already failed waits this long.
TIMEOUT_S = 240


def free_port():
    """Returns a port below those that the system assigns, so that no other socket takes it first."""
    for port in random.sample(range(20_000, 32_000), 100):
        with socket.socket() as listener, contextlib.suppress(OSError):
            listener.bind(("127.0.0.1", port))
            return port
    raise AssertionError("No port is free")


def eventually(read):
    deadline = time.monotonic() + TIMEOUT_S
    while not (value := read()):
        assert time.monotonic() < deadline, "The condition was never met"
        time.sleep(0.1)
    return value


def read_log(lines, ready):
    """Reads to the end, or the server would block on a full pipe."""
    for line in lines:
        if line.startswith("ready "):
            ready.put(line)
    ready.put(None)


class Server:
    def __init__(self, folder):
        self._args = [str(folder), str(free_port())]
        self.now_ms = int(time.time() * 1000)
        self.start()
        self.api_key = self.operator.request("POST", "/service-keys", json={"name": "Tests"})["secret"]
        self.options = {"base_url": self.url, "api_key": self.api_key, "timeout_ms": TIMEOUT_S * 1000}
        self.env = {**os.environ, "PYTHONPATH": str(SDK), "HOLDFAST_URL": self.url}
        self.env["HOLDFAST_API_KEY"] = self.api_key
        self.service = Holdfast(**self.options)
        self.operator.request("PUT", "/plans/free", json={"name": "Free", "limits": {"tokens": LIMIT}})

    def start(self):
        script = str(Path(__file__).with_name("server-process.ts"))
        command = ["node", script, *self._args, str(self.now_ms)]
        self._process = subprocess.Popen(
            command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self._ready = queue.SimpleQueue()
        threading.Thread(target=read_log, args=(self._process.stdout, self._ready), daemon=True).start()
        ready = self._ready.get()
        assert ready, "The server did not start"
        _, self.url, operator_key = ready.split()
        self.operator = Holdfast(base_url=self.url, api_key=operator_key, timeout_ms=TIMEOUT_S * 1000)

    def advance(self, ms):
        self.now_ms += ms
        print(self.now_ms, file=self._process.stdin, flush=True)
        assert self._ready.get(), "The server has exited"

    def catch_up(self):
        """Moves the server's clock to the real time."""
        self.advance(max(0, int(time.time() * 1000) - self.now_ms))

    def kill(self):
        self._process.kill()
        self._process.wait()


class Customer:
    """A new customer on the free plan, and what the server has stored for it."""

    def __init__(self, server):
        self.id = f"team/{uuid.uuid4()} é"
        self._service = server.service
        self._service.customers.get_or_create(self.id, plan="free")

    def request(self, method, path, **options):
        return self._service.request(method, path, customer=self.id, **options)

    def job(self, job_id):
        return self.request("GET", f"/jobs/{job_id}")["job"]

    def endings(self):
        return sorted((job["status"], job["usedUnits"]) for job in self.request("GET", "/jobs")["jobs"])

    def used_and_held(self):
        usage = self._service.usage.get(customer=self.id)
        return usage["usedUnits"], usage["heldUnits"]


class Network(httpx.HTTPTransport):
    """Reaches the real server, except that `faults[action](send)` handles the requests of an action."""

    def __init__(self):
        super().__init__()
        self.faults = {}
        self.sent = []

    def handle_request(self, request):
        action = request.url.path.rpartition("/")[2]
        self.sent.append(action)
        # A slow response must not cause a retry, because tests count requests.
        request.extensions["timeout"] = httpx.Timeout(TIMEOUT_S).as_dict()

        def send():
            response = httpx.HTTPTransport.handle_request(self, request)
            response.read()
            return response

        fault = self.faults.get(action)
        return fault(send) if fault else send()

    def count(self, action):
        return self.sent.count(action)

    def lose_next_response(self, action):
        def fault(send):
            # Two threads can get here at once.
            self.faults.pop(action, None)
            send()
            raise httpx.ReadError("Connection reset")

        self.faults[action] = fault

    def reject(self, action):
        self.faults[action] = lambda _: httpx.Response(500, json={"code": "internal", "detail": "Failed"})

    def delay(self, action):
        """Holds requests back until the returned event is set."""
        resumed = threading.Event()
        self.faults[action] = lambda send: resumed.wait(TIMEOUT_S) and send()
        return resumed
