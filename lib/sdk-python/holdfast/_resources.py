"""The API's routes that have a method. `Result` is a response body, or a coroutine that returns one."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Generic, Literal, TypeVar

from ._api import METHODS_WITHOUT_BODY, Api, api_fields, encode_id
from ._errors import HoldfastError, HoldfastRefusalError, Json

Result = TypeVar("Result")

RATE_REFUSALS = ("rate_limited", "too_many_running_jobs")


class Resource(Generic[Result]):
    def __init__(self, api: Api, execute: Callable[[Callable[[], Json]], Result]) -> None:
        self._api = api
        self._execute = execute

    def _prepare(self, method: str, path: str, keywords: Json) -> Callable[[], Json]:
        options = {name: keywords.pop(name, None) for name in ("customer", "timeout_ms", "retry_for_ms")}
        options["params" if method in METHODS_WITHOUT_BODY else "json"] = api_fields(keywords)
        return self._api.prepare(method, path, **options)


class Customers(Resource[Result]):
    def get_or_create(self, customer: str, **fields: Any) -> Result:
        """Creates the customer with `fields`, such as `plan`, or returns the existing one unchanged."""
        return self._execute(self._prepare("POST", f"/customers/{encode_id('customer', customer)}", fields))


class Billing(Resource[Result]):
    def attach(self, customer: str, **fields: Any) -> Result:
        """Starts Checkout, or changes the subscription. Redirect to the response's `url` if there is one."""
        path = f"/customers/{encode_id('customer', customer)}/attach"
        return self._execute(self._prepare("POST", path, fields))

    def edit_subscription(self, customer: str, **fields: Any) -> Result:
        """Changes only the fields that you send, such as `seats`. `dry_run` returns only the `quote`."""
        path = f"/customers/{encode_id('customer', customer)}/subscription"
        return self._execute(self._prepare("PATCH", path, fields))


class Usage(Resource[Result]):
    def get(self, *, customer: str | None = None, feature: str | None = None, **options: Any) -> Result:
        """The used, held and remaining units of a feature in the current cycle."""
        keywords = {**options, "customer": customer, "feature": feature}
        return self._execute(self._prepare("GET", "/usage", keywords))


class Entitlements(Resource[Result]):
    def get(self, *, customer: str | None = None, **options: Any) -> Result:
        """The customer's plan, seats, add-ons, flags, models and quantities."""
        return self._execute(self._prepare("GET", "/entitlements", {**options, "customer": customer}))


class Quantities(Resource[Result]):
    """Things that a customer has, such as members. Adding or removing an item twice changes nothing."""

    def add(self, customer: str, feature: str, item_id: str, **options: Any) -> Result:
        """Raises `limit_reached` if the customer has no free place."""
        path = f"{quantity_path(customer, feature)}/{encode_id('item_id', item_id)}"
        return self._execute(self._prepare("PUT", path, options))

    def remove(self, customer: str, feature: str, item_id: str, **options: Any) -> Result:
        path = f"{quantity_path(customer, feature)}/{encode_id('item_id', item_id)}"
        return self._execute(self._prepare("DELETE", path, options))

    def list(self, customer: str, feature: str, **options: Any) -> Result:
        """One page of `items`. Pass its `cursor` for the next."""
        return self._execute(self._prepare("GET", quantity_path(customer, feature), options))


class Kinds(Resource[Result]):
    def list(self, **options: Any) -> Result:
        """The current rate of each kind of work."""
        return self._execute(self._prepare("GET", "/kinds", options))


class Events(Resource[Result]):
    def record(
        self, events: Iterable[Mapping[str, Any]], *, customer: str | None = None, **options: Any
    ) -> Result:
        """Records up to 500 events. Check the status of each result: a bad event does not fail the batch."""
        keywords = {**options, "customer": customer, "events": [dict(event) for event in events]}
        return self._execute(self._prepare("POST", "/usage/events", keywords))

    def enforce(
        self,
        *,
        key: str,
        units: int | None = None,
        count: int | None = None,
        customer: str | None = None,
        **fields: Any,
    ) -> Result:
        """Records one event within the customer's limits. Raises unless it is recorded, now or earlier."""
        options = {name: fields.pop(name, None) for name in ("timeout_ms", "retry_for_ms")}
        event = {**api_fields(fields), "key": key, **amount_fields(units, count), "enforce": True}
        send = self._prepare("POST", "/usage/events", {**options, "customer": customer, "events": [event]})
        return self._execute(lambda: require_recorded(send()["results"][0]))


def quantity_path(customer: str, feature: str) -> str:
    return f"/customers/{encode_id('customer', customer)}/quantities/{encode_id('feature', feature)}"


def amount_fields(units: int | Literal["auto"] | None, count: int | None) -> Json:
    if (units is None) == (count is None):
        raise TypeError("Pass either units, or a count and a kind")
    return {"units": units} if count is None else {"count": count}


def require_recorded(result: Json) -> Json:
    if result["status"] in ("recorded", "duplicate"):
        return {"status": result["status"]}
    message = f"The usage was not recorded: {result.get('reason', result['status'])}"
    refusal = result.get("refusal")
    # An unreadable limit is no reason to offer an upgrade.
    if refusal is None or refusal["code"] == "limit_unknown":
        raise HoldfastError("usage_not_recorded", message)
    status = 429 if refusal["code"] in RATE_REFUSALS else 402
    problem = {**refusal, "status": status, "detail": message}
    raise HoldfastRefusalError(problem, status, retry_after_ms=refusal.get("retryAfterMs"))
