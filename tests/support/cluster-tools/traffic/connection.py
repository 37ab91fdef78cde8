"""A blocking HTTP/1.1 client connection that never retries a request."""

import http.client
import ssl
from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True)
class Response:
    """A complete response, with any status."""

    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def header(self, name: str) -> str | None:
        """The values of a repeated header are joined by commas."""
        values = self.headers.get_all(name)
        return ", ".join(values) if values else None


@dataclass(frozen=True)
class NoResponse:
    """The connection was refused, broke or timed out before the end of the response."""

    error: Exception


class Connection:
    """Opens on first use, and again after `close`, after an error, or after a response with `Connection: close`.

    If the server closes the connection while it is idle, the next request fails.
    """

    def __init__(self, address: str, port: int, timeout_seconds: float, tls: ssl.SSLContext | None = None) -> None:
        """The timeout applies to connecting and to each read and write, not to a whole request."""
        self._http: http.client.HTTPConnection
        if tls:
            self._http = http.client.HTTPSConnection(address, port, timeout=timeout_seconds, context=tls)
        else:
            self._http = http.client.HTTPConnection(address, port, timeout=timeout_seconds)

    def get(self, path: str, headers: Mapping[str, str]) -> Response | NoResponse:
        try:
            self._http.request("GET", path, headers=headers)
            response = self._http.getresponse()
            return Response(response.status, response.headers, response.read())
        except (OSError, http.client.HTTPException) as error:
            self.close()
            return NoResponse(error)

    def close(self) -> None:
        self._http.close()
