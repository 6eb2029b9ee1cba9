"""Jobs that one process holds and another settles, such as the handler of a provider's webhook."""

import threading
from collections.abc import Callable
from typing import Any, Literal

from ._api import Api, encode_id
from ._errors import HoldfastApiError, HoldfastJobError, Json, describe_earlier_end, require_integer
from ._extension import OnError, extend_hold_to, poll, report_over_cap, wait_seconds
from ._held_job import Outcome, require_usable
from ._resources import Resource, Result, amount_fields

KEEP_MS_DEFAULT = 3_600_000
FIRST_FENCE = 1


class Jobs(Resource[Result]):
    def __init__(self, api: Api, execute: Callable[[Callable[[], Json]], Result], on_error: OnError) -> None:
        super().__init__(api, execute)
        self._on_error = on_error

    def hold(
        self, *, key: str, units: int | Literal["auto"] | None = None, count: int | None = None, **fields: Any
    ) -> Result:
        """Holds units without heartbeats for `keep_for_ms`, by default an hour. Any process can settle."""
        given = {name: value for name, value in fields.items() if value is not None}
        keywords = {"keep_for_ms": KEEP_MS_DEFAULT, **given, "key": key, **amount_fields(units, count)}
        send = self._prepare("POST", "/jobs", keywords)
        return self._execute(lambda: require_usable(send(), "attempt" in given))

    def settle(
        self,
        job_id: str,
        *,
        outcome: Outcome,
        used_units: int | None = None,
        used_count: int | None = None,
        extend: bool = True,
        max_wait_ms: int | None = None,
        **fields: Any,
    ) -> Result:
        """Ends a job, extending its hold if needed, and is safe to repeat.

        Raises `lease_lost` if the usage came too late to be billed.
        """
        # The API has a default for each, and a settlement cannot be corrected.
        if used_count is None:
            require_integer("used_units, or used_count for a job with a count,", used_units)
        else:
            require_integer("used_count", used_count)
        fields.update(outcome=outcome, used_units=used_units, used_count=used_count)
        keywords = {name: value for name, value in fields.items() if value is not None}
        path, wait_s = f"/jobs/{encode_id('job_id', job_id)}", wait_seconds(max_wait_ms)
        send = self._prepare("POST", f"{path}/settle", keywords)

        def settle() -> Json:
            if extend and used_units:
                self._extend(path, used_units, wait_s, fields)
            settled = send()
            require_billed(settled["job"], outcome, used_count or used_units or 0)
            report_over_cap(settled["job"], self._on_error)
            return settled

        return self._execute(settle)

    def _extend(self, path: str, used_units: int, wait_s: float, fields: Json) -> None:
        options = {name: fields.get(name) for name in ("customer", "timeout_ms", "retry_for_ms")}
        fence = fields.get("fence")

        def post(action: str, body: Json) -> Any:
            return self._api.prepare("POST", f"{path}/{action}", body, **options)()

        try:
            # The lease must outlast a wait for other jobs, or nothing would be billed.
            job = post("heartbeat", {"fence": FIRST_FENCE if fence is None else fence})["job"]
        except HoldfastApiError as error:
            if error.code not in ("lease_lost", "not_running"):
                raise
            job = error.problem["job"]
        if job["status"] != "running" or "count" in job:
            return
        sent = {"fence": job["fence"] if fence is None else fence}
        polls = poll(min(wait_s, job["leaseMs"] / 2000), threading.Event(), lambda: False)
        extend_hold_to(job, used_units, lambda body: post("extend", {**body, **sent}), polls, self._on_error)


def require_billed(job: Json, outcome: Outcome, amount: int) -> None:
    # Once a later attempt has started, the job records no late units.
    is_unbilled = amount > job["usedCount" if "count" in job else "usedUnits"]
    is_lost = outcome == "completed" and job["status"] in ("cancelled", "expired")
    if job["lateUnits"] > 0 or (is_lost and (is_unbilled or "attempt" in job)):
        lost = f"{job['lateUnits']} units were" if job["lateUnits"] > 0 else "this settlement was"
        raise HoldfastJobError("lease_lost", f"{describe_earlier_end(job)}, so {lost} not billed.", job)
