"""The blocking and the asyncio interface of a job. They differ only in how they wait."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Coroutine, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ._errors import Json
from ._held_job import Admission, Charge, HeldJob, Outcome

if TYPE_CHECKING:
    from typing_extensions import Unpack

# A cancelled task waits this long for its settlement, which then continues in the background.
CANCELLED_WAIT_S = 5.0


class JobOptions(TypedDict, total=False):
    # A job needs either `units`, or a `count` and a `kind`.
    units: int | Literal["auto"]
    count: int
    customer: str | None
    feature: str | None
    key: str | None
    attempt: int | None
    kind: str | None
    metadata: Mapping[str, str | float | bool | None] | None
    lease_ms: int | None
    keep_for_ms: int | None
    holds: Literal["typical"] | None
    accept_units: int | None
    fallback_units: int | None
    allow_empty_hold: bool | None
    parent_job_id: str | None
    extend: bool
    max_wait_ms: int | None
    timeout_ms: int | None
    retry_for_ms: int | None


def outcome_of(error: BaseException) -> Outcome:
    # `CancelledError`, `KeyboardInterrupt` and `SystemExit` are not an `Exception`.
    return "failed" if isinstance(error, Exception) else "cancelled"


class Admits(ABC):
    """A client starts jobs, and a job starts children."""

    @abstractmethod
    def _admit(self, options: JobOptions) -> Admission: ...


class Starter(Admits):
    def start(self, **options: Unpack[JobOptions]) -> Job:
        """Like `run`, for work that does not fit in one block. Heartbeats go on until you call `settle`."""
        admission = self._admit(options)
        try:
            return Job(admission.background.wait(admission.future))
        except BaseException:
            admission.abandon()
            raise

    @contextmanager
    def run(self, **options: Unpack[JobOptions]) -> Iterator[Job]:
        """Holds units for a `with` block, and settles with what it charged or reported, even if it raises."""
        job = self.start(**options)
        try:
            yield job
        except GeneratorExit:
            job._held.cancel_detached()
            raise
        except BaseException as error:
            job._held.background.wait(job._held.settle_quietly(outcome_of(error)))
            raise
        job.settle("completed")


class AsyncStarter(Admits):
    async def start(self, **options: Unpack[JobOptions]) -> AsyncJob:
        """Like `run`, for work that does not fit in one block. Heartbeats go on until you call `settle`."""
        admission = self._admit(options)
        try:
            return AsyncJob(await admission.background.wait_async(admission.future))
        except BaseException:
            admission.abandon()
            raise

    @asynccontextmanager
    async def run(self, **options: Unpack[JobOptions]) -> AsyncIterator[AsyncJob]:
        """Holds units for an `async with` block, and settles even if it raises or is cancelled."""
        job = await self.start(**options)
        try:
            yield job
        except GeneratorExit:
            job._held.cancel_detached()
            raise
        except BaseException as error:
            settled = job._held.settle_quietly(outcome_of(error))
            is_cancelled = isinstance(error, asyncio.CancelledError)
            await asyncio.wait(
                [asyncio.wrap_future(settled)], timeout=CANCELLED_WAIT_S if is_cancelled else None
            )
            raise
        await job.settle("completed")


class BaseJob(Admits):
    def __init__(self, held: HeldJob) -> None:
        self._held = held

    @property
    def id(self) -> str:
        return str(self._held.state["id"])

    @property
    def customer(self) -> str | None:
        return self._held.customer

    @property
    def held_units(self) -> int:
        return int(self._held.state["heldUnits"])

    @property
    def used_units(self) -> int:
        return int(self._held.state["usedUnits"])

    @property
    def already_completed(self) -> bool:
        """An attempt of the key had completed, so skip the work. `settle` returns that job."""
        return self._held.already_completed

    def raise_if_stopped(self) -> None:
        """Raises if the job was capped, lost or replaced, or a charge failed. It sends no request."""
        self._held.raise_if_stopped()

    def report(
        self,
        total_units: int | None = None,
        *,
        count: int | None = None,
        estimated: bool = False,
        model: Json | None = None,
    ) -> None:
        """Sets the total to bill when the job settles. It cannot lower what was already charged.

        A job with a count takes `count` instead. By default it bills all if it completes, and otherwise none.
        """
        self._held.report(total_units, count, estimated, model)

    def _admit(self, options: JobOptions) -> Admission:
        return self._held.start_child(options)


class Job(BaseJob, Starter):
    """A running job. Threads can share it. `run` and `start` create children, which take from its hold."""

    def charge(self, units: int) -> Charge:
        """Charges one step, extending the hold if needed. Raises if the job was already capped or lost."""
        return self._held.background.wait(self._held.charge(units))

    def create_key(self, *, keep_for_ms: int | None = None) -> Json:
        """Creates a gateway key whose calls are children of this job. The key is in `"secret"`."""
        return self._held.background.wait(self._held.create_key(keep_for_ms))

    def settle(self, outcome: Outcome) -> Json:
        """Waits for pending charges, ends the job and returns it. Later calls have the first result."""
        return self._held.background.wait(self._held.settle(outcome))


class AsyncJob(BaseJob, AsyncStarter):
    """A `Job` for asyncio. Tasks can share it."""

    # These are not `async def`, because a task that is cancelled before its first step would lose the call.

    def charge(self, units: int) -> Coroutine[Any, Any, Charge]:
        """Charges one step, extending the hold if needed. Cancelling the task does not withdraw it."""
        return self._held.background.wait_async(self._held.charge(units))

    def create_key(self, *, keep_for_ms: int | None = None) -> Coroutine[Any, Any, Json]:
        """Creates a gateway key whose calls are children of this job. The key is in `"secret"`."""
        return self._held.background.wait_async(self._held.create_key(keep_for_ms))

    def settle(self, outcome: Outcome) -> Coroutine[Any, Any, Json]:
        """Waits for pending charges, ends the job and returns it. Later calls have the first result."""
        return self._held.background.wait_async(self._held.settle(outcome))
