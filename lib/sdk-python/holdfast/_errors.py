from typing import Any

Json = dict[str, Any]


class HoldfastError(Exception):
    """The base class of the SDK's errors. Match on `code`, not on the message."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code

    def __reduce__(self) -> tuple[Any, ...]:
        # Task queues pickle errors, which by default calls `__init__` with only the message.
        return _restore, (type(self), *self.args), self.__dict__


def _restore(kind: type[HoldfastError], *args: object) -> HoldfastError:
    return kind.__new__(kind, *args)


class HoldfastApiError(HoldfastError):
    """An error response from the API. `problem` is its body, including the fields specific to its code."""

    def __init__(
        self, problem: Json, status: int, request_id: str | None = None, retry_after_ms: int | None = None
    ) -> None:
        super().__init__(problem["code"], problem["detail"])
        self.problem = problem
        self.status = status
        self.request_id = request_id
        self.retry_after_ms = retry_after_ms


class HoldfastRefusalError(HoldfastApiError):
    """A limit, a cap, a rate or an unpaid invoice refused the usage. `status` is 402 or 429."""


class HoldfastConnectionError(HoldfastError):
    """No response arrived from Holdfast. The request may still have succeeded."""

    def __init__(self, reason: str) -> None:
        super().__init__("connection_failed", f"No response from Holdfast ({reason})")
        self.reason = reason


class HoldfastJobError(HoldfastError):
    """The state of a job does not allow work to start or continue."""

    def __init__(self, code: str, message: str, job: Json) -> None:
        super().__init__(code, message)
        self.job = job


def describe_earlier_end(job: Json) -> str:
    if "replacedByAttempt" in job:
        return f"Job {job['id']} was replaced by attempt {job['replacedByAttempt']}"
    return f"Job {job['id']} had already ended as {job['status']}"


def require_integer(name: str, value: object, minimum: int = 0) -> None:
    if isinstance(value, bool) or not isinstance(value, int) or not minimum <= value < 2**53:
        raise ValueError(f"{name} must be an integer from {minimum} to 2**53 - 1, got {value!r}")
