"""Reads the CPU time and memory of processes."""

import os
import re
import sys
import time
from pathlib import Path

HZ = os.sysconf("SC_CLK_TCK")


def pids(name: str) -> list[int]:
    """The processes of the binary `name`. If some run in pods, the others are ignored."""
    found, in_pods = [], []
    for pid in (int(entry) for entry in os.listdir("/proc") if entry.isdigit()):
        try:
            argv = Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0")
            if os.path.basename(argv[0]) == name and not {"shutdown-manager", "shutdown", "certgen"} & set(argv):
                found.append(pid)
                if "kubepods" in Path(f"/proc/{pid}/cgroup").read_text():
                    in_pods.append(pid)
        except OSError:
            pass
    return in_pods or found


def read(pid: int, file: str) -> str:
    try:
        return Path(f"/proc/{pid}/{file}").read_text()
    except OSError:
        sys.exit(f"error: process {pid} exited during the benchmark: check `kubectl get pods -A` for restarts")


def stat_seconds(stat: str) -> float:
    fields = stat.rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / HZ


def process_cpu(pid: int) -> float:
    try:
        # The ID that clock_getcpuclockid(3) returns on Linux. This clock counts nanoseconds, and `stat` counts ticks.
        return time.clock_gettime((~pid << 3) | 2)
    except OSError:
        return stat_seconds(read(pid, "stat"))


def cpu(processes: list[int]) -> float:
    """User and system time of all threads, in seconds."""
    return sum(process_cpu(pid) for pid in processes)


def main_thread_cpu(pid: int) -> float:
    """User and system time of the main thread, in seconds."""
    try:
        nanoseconds = int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0])
    except OSError:
        nanoseconds = 0
    return nanoseconds / 1e9 if nanoseconds else stat_seconds(read(pid, f"task/{pid}/stat"))


def rss(processes: list[int]) -> float:
    """Resident memory, in MiB."""
    return sum(int(kib) for pid in processes for kib in re.findall(r"VmRSS:\s+(\d+)", read(pid, "status"))) / 1024
