"""The requests that the benchmark sends through the Gateway."""

import contextlib

from traffic.connection import Connection, NoResponse
from traffic.generator import Traffic

PORT = 80
PROBE_TIMEOUT_SECONDS = 2
STEADY_TIMEOUT_SECONDS = 3
STEADY_PAUSE_SECONDS = 0.005


def get(address: str, host: str, port: int = PORT) -> tuple[int, str | None]:
    """Sends one request on a new connection. Returns the status and the x-bench header, or 0 and the error."""
    with contextlib.closing(Connection(address, port, PROBE_TIMEOUT_SECONDS)) as connection:
        response = connection.get("/", {"Host": host})
    if isinstance(response, NoResponse):
        return 0, str(response.error)
    return response.status, response.header("x-bench")


def start_steady_client(address: str) -> Traffic[str]:
    """Sends requests to a route that does not change. Any result but 200 is a failure, and closes the connection."""
    connection = Connection(address, PORT, STEADY_TIMEOUT_SECONDS)

    def send() -> str | None:
        response = connection.get("/", {"Host": "r0.example.com"})
        if isinstance(response, NoResponse):
            return "no response"
        if response.status != 200:
            connection.close()
            return f"status {response.status}"
        return None

    traffic: Traffic[str] = Traffic(STEADY_PAUSE_SECONDS)
    traffic.start_client("steady", send)
    return traffic
