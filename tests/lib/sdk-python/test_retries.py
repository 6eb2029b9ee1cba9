import asyncio
import json
import pickle
import re
import time
from email.utils import formatdate

import httpx
import pytest

from holdfast import AsyncHoldfast, Holdfast, HoldfastError
from holdfast._api import is_idempotent
from support import ROOT

OPTIONS = {"base_url": "http://127.0.0.1", "api_key": "key"}


def scripted(*results, **options):
    """A client whose requests get `results` and then a success, and never leave the process."""
    sent = []

    def respond(request):
        sent.append(request)
        result = results[len(sent) - 1] if len(sent) <= len(results) else httpx.Response(200, json={})
        if isinstance(result, Exception):
            raise result
        return result

    http = httpx.Client(transport=httpx.MockTransport(respond), follow_redirects=True)
    return Holdfast(**{**OPTIONS, **options}, http_client=http), sent


def problem(status, retry_after=None):
    headers = {"x-request-id": "r1", **({"retry-after": retry_after} if retry_after else {})}
    return httpx.Response(status, json={"code": "some_code", "detail": "Why"}, headers=headers)


@pytest.mark.parametrize("has_key", [True, False])
@pytest.mark.parametrize(
    ("failure", "retried_with_key", "retried_without", "code"),
    [
        (httpx.ConnectError("refused"), True, True, None),
        (problem(429), True, True, None),
        (problem(429, "soon"), True, True, None),
        (httpx.ReadTimeout("slow"), True, False, "connection_failed"),
        (httpx.RemoteProtocolError("closed"), True, False, "connection_failed"),
        (httpx.Response(502, text="Bad gateway"), True, False, "connection_failed"),
        (httpx.Response(408), True, False, "connection_failed"),
        (problem(503), True, False, "some_code"),
        (problem(504), True, False, "some_code"),
        (problem(500), False, False, "some_code"),
        (problem(402), False, False, "some_code"),
        (problem(429, "60"), False, False, "some_code"),
        (problem(429, formatdate(time.time() + 86_400, usegmt=True)), False, False, "some_code"),
        (httpx.Response(302, headers={"location": "/login"}), False, False, "unexpected_response"),
        (httpx.Response(200, html="<p>Hello"), False, False, "unexpected_response"),
    ],
)
def test_a_write_is_repeated_only_if_that_is_safe(failure, retried_with_key, retried_without, code, has_key):
    client, sent = scripted(failure)
    body = {"key": "k"} if has_key else {}
    if retried_with_key if has_key else retried_without:
        assert client.request("POST", "/links", json=body) == {}
        assert [json.loads(request.content) for request in sent] == [body, body]
    else:
        with pytest.raises(HoldfastError) as raised:
            client.request("POST", "/links", json=body)
        assert (raised.value.code, len(sent)) == (code, 1)


@pytest.mark.parametrize(
    ("method", "path", "body", "is_repeated"),
    [
        ("PUT", "/customers/acme/subscription", {"plan": "pro"}, False),
        ("PUT", "/customers/acme/subscription", {"plan": "pro", "dryRun": True}, True),
        ("PATCH", "/customers/acme/subscription", {"seats": 9}, True),
        ("POST", "/customers/acme/attach", {"plan": "pro"}, False),
        ("POST", "/customers/acme/attach", {"pack": "small"}, True),
        ("DELETE", "/customers/acme/subscription", {}, True),
        ("PUT", "/customers/subscription", {"plan": "pro"}, True),
    ],
)
def test_a_subscription_change_is_not_repeated(method, path, body, is_repeated):
    assert is_idempotent(method, path, body) == is_repeated


@pytest.mark.parametrize("is_async", [False, True])
def test_a_settlement_is_repeated_after_a_408(is_async):
    settled = {"job": {"status": "completed", "usedUnits": 5, "lateUnits": 0, "overCapUnits": 0}}
    responses = [httpx.Response(408), httpx.Response(200, json=settled)]
    http = httpx.Client(transport=httpx.MockTransport(lambda _: responses.pop(0)))
    client = (AsyncHoldfast if is_async else Holdfast)(**OPTIONS, http_client=http)

    async def settle():
        result = client.jobs.settle("j", outcome="completed", used_units=5, extend=False)
        return await result if is_async else result

    assert asyncio.run(settle()) == settled


def test_a_retry_waits_for_retry_after():
    client, _ = scripted(problem(429, "0.5"))
    started_at = time.monotonic()
    client.usage.get()
    assert time.monotonic() - started_at >= 0.5


@pytest.mark.parametrize(("retry_for_ms", "attempts_max"), [(0, 1), (300, 3)])
def test_retries_end_after_retry_for_ms(retry_for_ms, attempts_max):
    client, sent = scripted(*[httpx.ConnectError("refused")] * 9)
    with pytest.raises(HoldfastError, match="refused"):
        client.usage.get(retry_for_ms=retry_for_ms)
    assert len(sent) <= attempts_max


def test_the_same_posts_are_idempotent_as_in_the_typescript_sdk():
    listed = re.search(r"IDEMPOTENT_POSTS.*?= \[(.*?)\]", (ROOT / "lib/sdk/api.ts").read_text(), re.S)[1]
    routes = re.findall(r'(\w+): \["POST", "(.*?)"', (ROOT / "lib/sdk/api.generated.ts").read_text())
    repeated = {name for name, path in routes if is_idempotent("POST", path, {})}
    assert repeated == set(re.findall(r"\w+", listed))


def test_an_error_keeps_its_fields_when_pickled():
    client, _ = scripted(problem(429, "60"))
    with pytest.raises(HoldfastError) as raised:
        client.usage.get()
    copy = pickle.loads(pickle.dumps(raised.value))
    assert (type(copy).__name__, str(copy)) == ("HoldfastRefusalError", "Why")
    assert (copy.status, copy.request_id, copy.retry_after_ms) == (429, "r1", 60_000)


@pytest.mark.parametrize("suffix", ["", "/", "/api/v1", "/api/v1/\n"])
def test_base_url_can_include_the_api_path(suffix):
    client, sent = scripted(base_url=f"http://127.0.0.1{suffix}")
    client.usage.get()
    assert sent[0].url == "http://127.0.0.1/api/v1/usage"


@pytest.mark.parametrize(
    ("call", "cause"),
    [
        (lambda _: Holdfast(**{**OPTIONS, "base_url": "localhost:3000"}), "base_url"),
        (lambda _: Holdfast(**{**OPTIONS, "base_url": "http://user:secret@127.0.0.1"}), "base_url"),
        (lambda _: AsyncHoldfast(**OPTIONS, on_error=asyncio.sleep), "on_error"),
        (lambda _: Holdfast(**{**OPTIONS, "api_key": None}), "api_key"),
        (lambda _: Holdfast(**{**OPTIONS, "api_key": "a\nb"}), "api_key"),
        (lambda _: AsyncHoldfast(**OPTIONS, http_client=httpx.AsyncClient()), "http_client"),
        (lambda client: client.customers.get_or_create(".."), "customer"),
        (lambda client: client.usage.get(customer=42), "customer"),
        (lambda client: client.usage.get(timeout_ms=0), "timeout_ms"),
        (lambda client: client.request("DELETE", "/customers/a/grants/.."), "path"),
        (lambda client: client.request("DELETE", "/customers/a/grants/%2E%2e"), "path"),
        (lambda client: client.request("PUT", "/customers/./grants/b"), "path"),
        (lambda client: client.request("GET", "/customers/"), "path"),
        (lambda client: client.request("GET", "plans"), "path"),
        (lambda client: client.request("GET", "/jobs?status=running"), "path"),
        (lambda client: client.request("DELETE", "/plans/a", json={"dryRun": True}), "params"),
        (lambda client: client.customers.get_or_create("a", limits={"tokens": float("nan")}), "float"),
    ],
)
def test_bad_input_is_named_and_not_sent(call, cause):
    client, sent = scripted()
    with pytest.raises((TypeError, ValueError), match=cause):
        call(client)
    assert sent == []
