"""The rules of a job: admission, charges, extension, children and settlement."""

from __future__ import annotations

import atexit
import copy
import os
import sys
import threading
import uuid
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, get_args

from ._api import Api, api_fields
from ._background import Background, Queue, detach, join_detached
from ._errors import (
    HoldfastApiError,
    HoldfastError,
    HoldfastJobError,
    Json,
    describe_earlier_end,
    require_integer,
)
from ._extension import extend_hold_to, poll, report_over_cap, wait_seconds
from ._lease import ATTEMPTS_PER_LEASE, Lease

Outcome = Literal["completed", "failed", "cancelled"]

ATTEMPT_TIMEOUT_MAX_MS = 10_000
# No heartbeat can succeed after these: the key was revoked, the job is gone, or another worker has it.
JOB_LOST_STATUSES = (401, 403, 404, 409)
# A run waits this long for its children.
CHILDREN_WAIT_S = 30.0

unsettled_jobs: set[HeldJob] = set()


@atexit.register
def settle_at_exit() -> None:
    """Settles a forgotten job, and that of a block in a suspended generator or a daemon thread."""
    join_detached()
    for settled in [job.settle_quietly("cancelled") for job in unsettled_jobs.copy()]:
        settled.result()


def require_usable(admitted: Json, is_attempt: bool) -> Json:
    """Raises if an admission has replayed a job that has ended, unless an attempt finds it completed."""
    job = admitted["job"]
    if job["status"] == "running" or (job["status"] == "completed" and is_attempt):
        return admitted
    advice = "a higher attempt" if is_attempt else "a new key"
    message = f'The job with key "{job["key"]}" has ended as {job["status"]}. Use {advice}.'
    raise HoldfastJobError("job_ended", message, job)


@dataclass(frozen=True)
class Charge:
    charged_units: int
    capped: bool
    """The units did not fit, and the job has ended."""


class Admission:
    """A request to start a job. It is never interrupted, because that could leave a hold unsettled."""

    def __init__(
        self, api: Api, background: Background, options: Mapping[str, Any], parent: HeldJob | None = None
    ) -> None:
        given = {name: value for name, value in options.items() if value is not None}
        customer, extend = given.pop("customer", None), given.pop("extend", True)
        wait_s = wait_seconds(given.pop("max_wait_ms", None))
        if "attempt" in given and "key" not in given:
            raise TypeError("An attempt needs the key that all attempts of the work share")
        timing = {name: given.pop(name, None) for name in ("timeout_ms", "retry_for_ms")}
        body = {"key": str(uuid.uuid4()), **api_fields(given), "workerId": str(uuid.uuid4())}
        send = api.prepare("POST", "/jobs", body, customer=customer, **timing)

        def admit() -> HeldJob:
            admitted = require_usable(send(), "attempt" in body)
            job, name = admitted["job"], f'The job with key "{body["key"]}"'
            # A replay with our worker id is our own retry after a lost response.
            if admitted["replayed"] and job["status"] == "running" and job["workerId"] != body["workerId"]:
                raise HoldfastJobError("job_running", f"{name} is already running.", job)
            return HeldJob(api, background, job, customer, extend, wait_s, parent)

        self.background = background
        self.future = Queue(background).submit(admit)

    def abandon(self) -> None:
        """Returns the hold of a caller that has stopped waiting for it."""

        def cancel(admitted: Future[HeldJob]) -> None:
            if admitted.exception() is None:
                admitted.result().settle_quietly("cancelled")

        self.future.add_done_callback(cancel)


class HeldJob:
    """An admitted job. Its queue sends the charges in order, and then the settlement."""

    def __init__(
        self,
        api: Api,
        background: Background,
        state: Json,
        customer: str | None,
        extend: bool,
        wait_s: float,
        parent: HeldJob | None,
    ) -> None:
        self.background = background
        self.state = state
        self.customer = customer
        self._api = api
        self._pid = os.getpid()
        self._extend = extend
        self._wait_s = wait_s
        self._parent = parent
        self._is_parent = False
        self._child_ended = threading.Event()
        self._queue = Queue(background)
        self._lock = threading.RLock()
        # This includes charges that never reached the server, so that the settlement still bills them.
        self._submitted_units: int = state["usedUnits"]
        self._reported_units = 0
        self._reported_count: int | None = None
        self._estimated = False
        self._model: Json | None = None
        self._stop_reason: Exception | None = None
        self._settled: Future[Json] | None = None
        self._lease = Lease(state["leaseMs"])
        self.already_completed: bool = state["status"] == "completed"
        if self.already_completed:
            self._lease.released.set()
            self._settled = Future()
            self._settled.set_result(state)
        else:
            self._lease.keep_alive(self._heartbeat)
            unsettled_jobs.add(self)

    def stop_reason(self) -> Exception | None:
        if self._lease.remaining_ms == 0 and not self._lease.released.is_set():
            seconds, job_id = self.state["leaseMs"] / 1000, self.state["id"]
            message = f"No request reached Holdfast for {seconds:g} s, so the lease of job {job_id} expired."
            self._stop(HoldfastJobError("lease_lost", message, self.state))
        return self._stop_reason

    def raise_if_stopped(self) -> None:
        self._require_own_process()
        if (reason := self.stop_reason()) is not None:
            raise reason

    def charge(self, units: int) -> Future[Charge]:
        self._require_job_in_units()
        require_integer("units", units)
        self._require_own_process()
        with self._lock:
            self._require_open()
            self._submitted_units += units
            return self._queue.submit(lambda: self._charge(units))

    def report(self, total_units: int | None, count: int | None, estimated: bool, model: Json | None) -> None:
        if count is None or total_units is not None:
            self._require_job_in_units()
            require_integer("total_units", total_units)
        if count is not None:
            if "count" not in self.state:
                raise TypeError("This job was started with units, so use report(total_units)")
            require_integer("count", count)
        self._require_own_process()
        with self._lock:
            self._require_open()
            self._reported_units, self._reported_count, self._estimated = total_units or 0, count, estimated
            self._model = copy.deepcopy(model) or self._model

    def start_child(self, options: Mapping[str, Any]) -> Admission:
        self._is_parent = True
        child = {**options, "parent_job_id": self.state["id"]}
        for name, inherited in (("customer", self.customer), ("feature", self.state["feature"])):
            if child.get(name) is None:
                child[name] = inherited
        return Admission(self._api, self.background, child, self)

    def create_key(self, keep_for_ms: int | None) -> Future[Json]:
        self._is_parent = True
        body = {} if keep_for_ms is None else {"keepForMs": keep_for_ms}
        send = self._api.prepare("POST", f"/jobs/{self.state['id']}/keys", body, customer=self.customer)
        return Queue(self.background).submit(send)

    def settle(self, outcome: Outcome) -> Future[Json]:
        if outcome not in get_args(Outcome):
            raise ValueError(f"outcome must be completed, failed or cancelled, got {outcome!r}")
        self._require_own_process()
        unsettled_jobs.discard(self)
        with self._lock:
            self._settled = self._settled or self._queue.submit(lambda: self._settle(outcome))
            return self._settled

    def settle_quietly(self, outcome: Outcome) -> Future[None]:
        """Passes a failure to `on_error`, so that it does not hide the error of the work."""
        # A forked process leaves the job to its parent. At the end of an exit, starting a thread would hang.
        if self._pid != os.getpid() or sys.is_finalizing():
            skipped: Future[None] = Future()
            skipped.set_result(None)
            return skipped
        settled = self.settle(outcome)
        return self._queue.submit(lambda: self.background.report(settled))

    def cancel_detached(self) -> None:
        """Settles the job of a generator or coroutine that is being closed, without waiting."""
        detach(lambda: self.settle_quietly("cancelled").result(), self.background, self._parent)

    def _require_own_process(self) -> None:
        # Two processes would send the same step number, and the server would take one charge for a retry.
        if self._pid != os.getpid():
            raise RuntimeError("A forked process cannot use its parent's job. Start a child with job.run")

    def _require_job_in_units(self) -> None:
        # The server would refuse the units only at the settlement, when the work is done.
        if "count" in self.state:
            raise TypeError("This job was started with a count, so use report(count=...)")

    def _require_open(self) -> None:
        if self._settled is not None:
            raise HoldfastJobError("job_ended", f"Job {self.state['id']} is already settled.", self.state)

    def _charge(self, units: int) -> Charge:
        try:
            self.raise_if_stopped()
            self._extend_to(self.state["usedUnits"] + units)
            charged = self._charge_step(units)
        except Exception as error:
            # After a failure the next step number is unknown, so the job cannot continue. A charge that a
            # run's children refused is the exception: the run goes on, and the settlement bills the units.
            if not (isinstance(error, HoldfastApiError) and error.code == "held_by_running_jobs"):
                self._stop(error)
            raise
        job = self.state = charged["job"]
        if charged["capped"]:
            message = f"Job {job['id']} was capped at {job['heldUnits']} units."
            self._stop(HoldfastJobError("capped", message, job))
        return Charge(charged["chargedUnits"], charged["capped"])

    def _charge_step(self, units: int) -> Json:
        body = {"step": self.state["step"] + 1, "units": units}
        for _ in self._poll(CHILDREN_WAIT_S):
            try:
                return self._lease.renew_with(lambda: self._post("charge", body))
            except HoldfastApiError as error:
                if error.code != "held_by_running_jobs":
                    raise
                refusal = error
        self.raise_if_stopped()
        raise refusal

    def _extend_to(self, total_units: int) -> None:
        # A run's budget never grows.
        if self._extend and not self._is_parent:
            send, on_error = partial(self._post, "extend"), self.background.on_error
            self.state = extend_hold_to(self.state, total_units, send, self._poll(self._wait_s), on_error)

    def _settle(self, outcome: Outcome) -> Json:
        try:
            # A child whose generator was closed may still have to extend its hold from this job.
            join_detached(self)
            if self.state["status"] != "capped":
                self._settle_usage(outcome, max(self._submitted_units, self._reported_units))
            elif self._model is not None:
                # The charge that capped the job also settled it, but without the model's token counts.
                self.state = self._post_settlement({"outcome": outcome})["job"]
            return self.state
        finally:
            self._lease.released.set()
            if self._parent is not None:
                self._parent._child_ended.set()

    def _settle_usage(self, outcome: Outcome, used_units: int) -> None:
        self._extend_to(used_units)
        if self._is_parent and used_units > self.state["usedUnits"]:
            self._wait_for_children(used_units)
        # Settle even if the lease has expired, so that the server can show the unbilled amount to operators.
        body: Json = {"outcome": outcome, "estimated": self._estimated}
        if "count" not in self.state:
            body["usedUnits"] = used_units
        elif self._reported_count is not None:
            body["usedCount"] = self._reported_count
        job = self.state = self._post_settlement(body)["job"]
        if "count" in job:
            # Only the server knows the units of a count.
            used_units = job["usedUnits"] + job["overCapUnits"] + job["lateUnits"]
        if job["status"] == outcome and job["usedUnits"] + job["overCapUnits"] >= used_units:
            report_over_cap(job, self.background.on_error)
            return
        billed = f"{job['usedUnits']} of {used_units} units were billed"
        billed += ", apart from its children" if "children" in job else ""
        message = f"{describe_earlier_end(job)}: {billed}."
        raise HoldfastJobError("lease_lost" if job["status"] == "expired" else "job_ended", message, job)

    def _post_settlement(self, body: Json) -> Json:
        """If the model's details are invalid, the units are still billed."""
        if self._model is None:
            return self._post("settle", body)
        try:
            return self._post("settle", {**body, "model": self._model})
        except (HoldfastApiError, TypeError, ValueError) as error:
            if isinstance(error, HoldfastApiError) and error.status >= 500:
                raise
            settled = self._post("settle", body)
            error.args = (f"Only the units of job {self.state['id']} were recorded, not its model: {error}",)
            self.background.on_error(error)
            return settled

    def _wait_for_children(self, used_units: int) -> None:
        """Waits while children hold units that the run has used itself, which would otherwise go unbilled."""
        for _ in self._poll(CHILDREN_WAIT_S):
            try:
                job = self._api.prepare("GET", f"/jobs/{self.state['id']}", customer=self.customer)()["job"]
            except HoldfastError as error:
                # The job must be settled even if this read fails.
                self.background.on_error(error)
                return
            children = job.get("children", {"heldUnits": 0, "usedUnits": 0})
            free_units = job["heldUnits"] - children["usedUnits"] - children["heldUnits"]
            if children["heldUnits"] == 0 or used_units <= free_units:
                return

    def _poll(self, wait_s: float) -> Iterator[None]:
        return poll(wait_s, self._child_ended, lambda: self.stop_reason() is not None)

    def _heartbeat(self) -> None:
        if self.stop_reason() is not None:
            return
        try:
            self._lease.renew_with(lambda: self._post("heartbeat", {}, self._lease.released))
        except HoldfastError as error:
            # Other failures need no handling: if heartbeats keep failing, the lease expires.
            is_rejected = isinstance(error, HoldfastApiError) and error.status in JOB_LOST_STATUSES
            if self._settled is None and (is_rejected or isinstance(error, HoldfastJobError)):
                self._stop(error)

    def _post(self, action: str, body: Json, abandoned: threading.Event | None = None) -> Json:
        """Requests for a running job are retried for as long as its lease lasts."""
        send: Callable[[], Json] = self._api.prepare(
            "POST",
            f"/jobs/{self.state['id']}/{action}",
            {**body, "fence": self.state["fence"]},
            customer=self.customer,
            timeout_ms=min(ATTEMPT_TIMEOUT_MAX_MS, self.state["leaseMs"] // ATTEMPTS_PER_LEASE),
            retry_for_ms=self._lease.remaining_ms,
            abandoned=abandoned,
        )
        try:
            return send()
        except HoldfastApiError as error:
            # A lost job raises the same class whether the server or the local clock notices it.
            if error.code not in ("lease_lost", "not_running"):
                raise
            code = "lease_lost" if error.code == "lease_lost" else "job_ended"
            raise HoldfastJobError(code, str(error), error.problem["job"]) from error

    def _stop(self, reason: Exception) -> None:
        with self._lock:
            self._stop_reason = self._stop_reason or reason
        self._lease.released.set()
        self._child_ended.set()
