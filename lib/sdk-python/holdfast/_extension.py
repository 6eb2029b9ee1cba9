"""Grows a hold before a charge or a settlement, and reports the usage that still did not fit."""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable, Iterator

from ._errors import HoldfastApiError, HoldfastJobError, Json, require_integer

# After a refusal the job asks for only the remaining quota, but other jobs can take that first.
EXTEND_ATTEMPTS = 3
# How long an extension waits for other jobs. It polls, because a job in another process does not wake it.
WAIT_MS_DEFAULT = 30_000
POLL_FIRST_S = 0.5
POLL_MAX_S = 4.0

OnError = Callable[[BaseException], object]


def wait_seconds(max_wait_ms: int | None) -> float:
    wait_ms = WAIT_MS_DEFAULT if max_wait_ms is None else max_wait_ms
    require_integer("max_wait_ms", wait_ms)
    return wait_ms / 1000


def poll(wait_s: float, woken: threading.Event, is_stopped: Callable[[], bool]) -> Iterator[None]:
    """Yields at once, and then at growing intervals or when `woken` is set."""
    deadline = time.monotonic() + wait_s
    interval = POLL_FIRST_S
    while True:
        woken.clear()
        yield
        if time.monotonic() >= deadline or is_stopped():
            return
        woken.wait(min(interval * random.uniform(0.75, 1), deadline - time.monotonic()))
        interval = min(2 * interval, POLL_MAX_S)


def extend_hold_to(
    job: Json, total_units: int, send: Callable[[Json], Json], polls: Iterator[None], on_error: OnError
) -> Json:
    """Grows the hold as far toward `total_units` as the limit allows, and returns the job.

    It raises no refusal: the next charge or the settlement records usage above the hold as over-cap, or
    reports that the job is lost.
    """
    units = total_units - job["heldUnits"]
    if units <= 0 or "children" in job:
        return job

    def add(added: int) -> Json | HoldfastApiError | HoldfastJobError:
        try:
            # Only the server knows of children that were started by this job's id.
            extended: Json = send({"units": added, "heldUnits": job["heldUnits"], "unlessParent": True})
            return extended
        except (HoldfastApiError, HoldfastJobError) as error:
            return error

    for _ in polls:
        result = add(units)
        # If not everything fits, asking for one unit more than is available shows whether waiting helps.
        is_beyond_limit = isinstance(result, HoldfastApiError) and result.code == "limit_reached"
        if is_beyond_limit and free_units_of(result) + 1 < units:
            result = add(free_units_of(result) + 1)
        if not isinstance(result, HoldfastApiError) or result.code != "held_by_running_jobs":
            break
    for _ in range(1, EXTEND_ATTEMPTS):
        if free_units_of(result) == 0:
            break
        units = min(units, free_units_of(result))
        result = add(units)
    if isinstance(result, HoldfastApiError) and (result.status >= 500 or result.status == 429):
        on_error(result)
    return result["job"] if isinstance(result, dict) else job


def free_units_of(result: object) -> int:
    return int(result.problem.get("freeUnits", 0)) if isinstance(result, HoldfastApiError) else 0


def report_over_cap(job: Json, on_error: OnError) -> None:
    if job["overCapUnits"] > 0:
        billed = f"{job['usedUnits']} units were billed, and {job['overCapUnits']} were not"
        on_error(HoldfastJobError("capped", f"Job {job['id']} used more than it could hold: {billed}.", job))
