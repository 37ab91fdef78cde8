"""Sends a probe, and compares the result with its expectation."""

import asyncio
import itertools
import time
from collections.abc import Iterator

from gateway_testing import client
from gateway_testing.client import Client
from gateway_testing.data import Json, differences
from gateway_testing.mocks.servers import Servers
from gateway_testing.samples.features import Step

# The gRPC status with which Envoy sends an HTTP status of its own to a gRPC client. The default is 2.
GRPC_STATUS = {400: 13, 401: 16, 403: 7, 404: 12, 429: 14, 502: 14, 503: 14, 504: 14}
_keys = (f"probe-{number}" for number in itertools.count())


def has_status(seen: Json, status: object) -> bool:
    """Whether the response has the status, also in the form that a gRPC client gets."""
    grpc_status = seen.get("headers", {}).get("grpc-status")
    if seen["status"] == 200 and grpc_status not in (None, "0") and isinstance(status, int):
        return status != 200 and int(grpc_status) == GRPC_STATUS.get(status, 2)
    return not any(differences({"status": status}, seen))


def mismatches(expect: Json, seen: Json) -> list[str]:
    """How an observation differs from the expectation. A wrong status hides the other differences."""
    if not has_status(seen, expect["status"]):
        detail = seen.get("error") or seen.get("headers", {}).get("grpc-message") or seen.get("body", "")
        return [f"status is {seen['status']} {detail[:160]!r}, expected {expect['status']}"]
    return list(differences({key: value for key, value in expect.items() if key != "status"}, seen))


def _at_servers(servers: Servers, key: str, backend: str) -> Json:
    forwarded = [seen for seen in servers.received[key] if seen["server"] != "mirror"]
    return {
        "backend": forwarded[-1] if forwarded else None,
        "mirror": next((seen for seen in servers.received[key] if seen["server"] == "mirror"), None),
        "standby": sum(seen["server"] == "standby" for seen in forwarded),
        "check": next((seen for seen in servers.received[backend] if seen["server"] != "mirror"), None),
        "attempts": len(forwarded),
        "servers": len({seen["server"] for seen in forwarded}),
        "connections": len({seen.get("connection") for seen in forwarded}),
    }


async def observe(
    step: Step, request: Json, expect: Json, sender: Client, servers: Servers, backend: str, keys: Iterator[str] = _keys
) -> Json:
    """What the client and the servers saw. Waits for mirrored requests and health checks, if any are expected."""
    for attempt in range(step.tries):
        if attempt:
            # Envoy holds back a change of an endpoint's health for up to a second after the previous one.
            await asyncio.sleep(0.01)
        key = next(keys)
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
