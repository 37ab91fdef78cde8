"""The ports, open files and processes of this machine."""

import contextlib
import resource
import socket
import time
from collections.abc import Iterator

# Below the ephemeral ports, and between the agent's default ports and those. The first ports of a block are the mocks'.
PORT_BLOCKS = range(20000, 32000, 200)
MOCK_PORTS = 10


@contextlib.contextmanager
def free_ports(count: int) -> Iterator[int]:
    """The first of `count` free ports. A socket on the port before it keeps other batches out of the block."""
    for first in PORT_BLOCKS:
        with socket.socket() as claim:
            try:
                claim.bind(("127.0.0.1", first))
                for port in range(first + 1, first + 1 + count):
                    with socket.socket() as trial:
                        trial.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                        trial.bind(("127.0.0.1", port))
            except OSError:
                continue
            yield first + 1
            return
    raise OSError(f"no block of free ports in {PORT_BLOCKS}")


def cpu_seconds(pid: int) -> float:
    """The user and system time of all threads of a process, to the nanosecond. Raises OSError if it has exited."""
    # The ID that clock_getcpuclockid(3) returns on Linux.
    return time.clock_gettime((~pid << 3) | 2)


def raise_file_limit() -> None:
    """Allows this process and its children as many connections as the system does."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
