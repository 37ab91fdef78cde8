"""Sends a probe, and compares the result with its expectation and with the prediction of `trace`."""

import asyncio
import itertools
import time
from collections.abc import Iterator

from pairs import client
from pairs.client import Client
from pairs.data import Json, differences
from pairs.features import Step
from pairs.mocks.servers import Servers

# The gRPC status with which Envoy sends an HTTP status of its own to a gRPC client. The default is 2.
GRPC_STATUS = {400: 13, 401: 16, 403: 7, 404: 12, 429: 14, 502: 14, 503: 14, 504: 14}
_keys = (f"probe-{number}" for number in itertools.count())


def _has_status(seen: Json, status: object) -> bool:
    grpc_status = seen.get("headers", {}).get("grpc-status")
    if seen["status"] == 200 and grpc_status not in (None, "0") and isinstance(status, int):
        return status != 200 and int(grpc_status) == GRPC_STATUS.get(status, 2)
    return not any(differences({"status": status}, seen))


def mismatches(expect: Json, seen: Json) -> list[str]:
    """How an observation differs from the expectation. A wrong status hides the other differences."""
    if not _has_status(seen, expect["status"]):
        detail = seen.get("error") or seen.get("headers", {}).get("grpc-message") or seen.get("body", "")
        return [f"status is {seen['status']} {detail[:160]!r}, expected {expect['status']}"]
    return list(differences({key: value for key, value in expect.items() if key != "status"}, seen))


def _at_servers(servers: Servers, key: str, backend: str) -> Json:
    forwarded = [seen for seen in servers.received[key] if seen["server"] != "mirror"]
    return {
        "backend": forwarded[-1] if forwarded else None,
        "mirror": next((seen for seen in servers.received[key] if seen["server"] == "mirror"), None),
        "standby": sum(seen["server"] == "standby" for seen in forwarded),
        "check": next(iter(servers.received[backend]), None),
        "attempts": len(forwarded),
        "servers": len({seen["server"] for seen in forwarded}),
        "connections": len({seen.get("connection") for seen in forwarded}),
    }


async def observe(step: Step, request: Json, expect: Json, sender: Client, servers: Servers, backend: str) -> Json:
    """What the client and the servers saw. Waits for mirrored requests and health checks, if any are expected."""
    for _ in range(step.tries):
        key = next(_keys)
        servers.replies[key] = step.reply
        for _ in range(step.repeat):
            response = await sender.send(request, key)
        deadline = time.monotonic() + client.SHORT_PATIENCE
        awaited = [part for part in ("mirror", "check") if expect.get(part) is not None and response["status"] == 200]
        while True:
            seen = response | _at_servers(servers, key, backend)
            if all(seen[part] for part in awaited) or time.monotonic() > deadline:
                break
            await asyncio.sleep(0.05)
        if not mismatches(expect, seen) or seen["status"] == "timeout":
            break
    return seen


def trace_request(request: Json, sender: Client) -> Json:
    """The request as `trace` takes it."""
    return {
        "method": request.get("method", "GET"),
        "secure": request["tls"],
        "address": sender.host,
        "port": sender.port,
        "authority": sender.authority(request),
        "path": client.target(request),
        "headers": [(name.lower(), value) for name, value in client.headers(request)],
        "serverName": sender.host if request["tls"] else "",
        "from": client.PROXIED_CLIENT if request.get("proxy") else "127.0.0.1",
        "clientCertificate": "certificate" in request,
        "proxyHeader": bool(request.get("proxy")),
    }


def disagreements(trace: Json, step: Step, seen: Json) -> Iterator[str]:
    """What `trace` predicted wrongly. A part that it marks as known only at runtime can explain any response."""
    if "error" in trace:
        yield f"trace failed: {trace['error']}"
        return
    answer, backend = trace["answer"], seen["backend"]
    unmet = any(not requirement.get("met") for requirement in trace.get("requires", []))
    unsure = any(part.get("unsure") for part in trace.get("filters", []) + trace.get("considered", []))
    if seen["status"] == "closed":
        if trace.get("backends") and not unmet and not unsure:
            yield f"trace says {answer['text']!r}, but the connection was closed"
    elif answer.get("status") is not None:
        if backend or not (unsure or _has_status(seen, answer["status"]) or seen["status"] == answer["status"]):
            yield f"trace says {answer['status']}, but the status is {seen['status']}"
        elif answer.get("location") and not unsure and answer["location"] != seen["headers"].get("location"):
            yield f"trace says {answer['location']}, but the location is {seen['headers'].get('location')}"
    elif not backend:
        if trace.get("backends") and not unsure and not step.reply:
            yield f"trace says {answer['text']!r}, but Envoy responded with {seen['status']}"
    elif (sent := trace.get("sent")) and not unsure:
        for part, actual in (("path", backend["target"]), ("host", backend["host"])):
            if sent.get(part) not in (None, actual):
                yield f"trace says that the backend gets the {part} {sent[part]}, but it got {actual}"
