from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Callable, Coroutine, Mapping
from typing import TYPE_CHECKING, Any, Generic, TypeVar

import httpx

from ._api import Api
from ._background import Background, Queue, detach
from ._errors import Json
from ._held_job import Admission
from ._job import Admits, AsyncStarter, JobOptions, Starter
from ._kept_jobs import Jobs
from ._resources import Billing, Customers, Entitlements, Events, Kinds, Quantities, Result, Usage

if TYPE_CHECKING:
    from typing_extensions import Self

# Like `Result`, for a response that can also be a file.
AnyResult = TypeVar("AnyResult")


def log_error(error: BaseException) -> None:
    logging.getLogger("holdfast").error("Holdfast: %s", error, exc_info=error)


class BaseClient(Admits, Generic[Result, AnyResult]):
    def __init__(
        self,
        *,
        base_url: str,
        api_key: str,
        timeout_ms: int = 20_000,
        retry_for_ms: int = 5_000,
        on_error: Callable[[BaseException], object] = log_error,
        http_client: httpx.Client | None = None,
    ) -> None:
        """`on_error` receives errors that no caller can catch. They can mean unbilled usage."""
        if inspect.iscoroutinefunction(on_error):
            raise TypeError("on_error must be a plain function, because nothing would await it")
        self._api = Api(base_url, api_key, timeout_ms, retry_for_ms, http_client)
        self._background = Background(on_error)
        self.billing: Billing[Result] = Billing(self._api, self._execute)
        self.customers: Customers[Result] = Customers(self._api, self._execute)
        self.entitlements: Entitlements[Result] = Entitlements(self._api, self._execute)
        self.events: Events[Result] = Events(self._api, self._execute)
        self.jobs: Jobs[Result] = Jobs(self._api, self._execute, self._background.on_error)
        self.quantities: Quantities[Result] = Quantities(self._api, self._execute)
        self.kinds: Kinds[Result] = Kinds(self._api, self._execute)
        self.usage: Usage[Result] = Usage(self._api, self._execute)

    def request(
        self,
        method: str,
        path: str,
        *,
        json: Mapping[str, Any] | None = None,
        params: Mapping[str, Any] | None = None,
        file: str | None = None,
        customer: str | None = None,
        timeout_ms: int | None = None,
        retry_for_ms: int | None = None,
    ) -> AnyResult:
        """Calls any route. `path` is the part after `/api/v1`, such as `/plans/free`."""
        options: Json = {"customer": customer, "timeout_ms": timeout_ms, "retry_for_ms": retry_for_ms}
        result: AnyResult = self._execute(
            self._api.prepare(method, path, json, params=params, file=file, **options)
        )
        return result

    def _execute(self, send: Callable[[], Any]) -> Any:
        return send()

    def _admit(self, options: JobOptions) -> Admission:
        return Admission(self._api, self._background, options)

    def _close(self) -> None:
        self._background.join()
        self._api.close()


class Holdfast(BaseClient[Json, Any], Starter):
    """The blocking client. Threads can share it."""

    def close(self) -> None:
        """Waits for charges and settlements in progress, and closes the connections."""
        self._close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object = None, *_: object) -> None:
        if error_type is GeneratorExit:
            detach(self.close)
        else:
            self.close()


class AsyncHoldfast(BaseClient[Coroutine[Any, Any, Json], Coroutine[Any, Any, Any]], AsyncStarter):
    """The client for asyncio. A request is sent even if the task that awaits it is cancelled."""

    def _execute(self, send: Callable[[], Any]) -> Any:
        return self._background.wait_async(Queue(self._background).submit(send))

    async def close(self) -> None:
        """Waits for requests in progress, including those of cancelled tasks, and closes the connections."""
        await asyncio.to_thread(self._close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
