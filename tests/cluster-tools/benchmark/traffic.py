"""Sends requests through the Gateway."""

import http.client
import threading
import time


def get(address: str, host: str, conn: http.client.HTTPConnection | None = None) -> tuple[int, str | None]:
    """Returns the status and the x-bench header, or 0 and the error."""
    c = conn or http.client.HTTPConnection(address, 80, timeout=2)
    try:
        c.request("GET", "/", headers={"Host": host})
        r = c.getresponse()
        r.read()
        return r.status, r.getheader("x-bench")
    except (OSError, http.client.HTTPException) as e:
        return 0, str(e)
    finally:
        if not conn:
            c.close()


class SteadyClient(threading.Thread):
    """Sends requests to a route that does not change, and counts the responses other than 200."""

    def __init__(self, address: str) -> None:
        super().__init__(daemon=True)
        self.address = address
        self.finished = threading.Event()
        self.requests = 0
        self.failures = 0

    def run(self) -> None:
        conn = http.client.HTTPConnection(self.address, 80, timeout=3)
        while not self.finished.is_set():
            status, _ = get(self.address, "r0.example.com", conn)
            self.requests += 1
            if status != 200:
                self.failures += 1
                conn.close()
                conn = http.client.HTTPConnection(self.address, 80, timeout=3)
            time.sleep(0.005)

    def finish(self) -> None:
        self.finished.set()
        self.join()
