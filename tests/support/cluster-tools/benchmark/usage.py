"""Reads the CPU time and memory of processes."""

import os
import re
import sys
from pathlib import Path

from gateway_testing.machine import cpu_seconds

HZ = os.sysconf("SC_CLK_TCK")


def all_processes() -> list[int]:
    return [int(entry) for entry in os.listdir("/proc") if entry.isdigit()]


def read_if_running(pid: int, file: str) -> str:
    try:
        return Path(f"/proc/{pid}/{file}").read_text(errors="replace")
    except OSError:
        return ""


def runs(pid: int, name: str) -> bool:
    """Whether the process runs the binary `name`, and not one of its helper commands."""
    argv = read_if_running(pid, "cmdline").split("\0")
    return os.path.basename(argv[0]) == name and not {"shutdown-manager", "shutdown", "certgen"} & set(argv)


def in_pod(pid: int) -> bool:
    return "kubepods" in read_if_running(pid, "cgroup")


def pids(name: str) -> list[int]:
    """The processes of the binary `name`. If some run in pods, the others are ignored."""
    found = [pid for pid in all_processes() if runs(pid, name)]
    return [pid for pid in found if in_pod(pid)] or found


def pod_processes(uid: str, name: str | None = None) -> list[int]:
    """The processes of a pod, or those of them that run the binary `name`."""
    candidates = [pid for pid in all_processes() if name is None or runs(pid, name)]
    # The systemd cgroup driver writes a UID with underscores.
    return [pid for pid in candidates if uid in read_if_running(pid, "cgroup").replace("_", "-")]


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
        return cpu_seconds(pid)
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


def peak_rss(processes: list[int]) -> float:
    """The highest resident memory since they started, in MiB."""
    return sum(int(kib) for pid in processes for kib in re.findall(r"VmHWM:\s+(\d+)", read(pid, "status"))) / 1024


# The file with a container's usage, and the entry of memory.stat that the kubelet subtracts, for cgroup v2 and v1.
CGROUP_FILES = [("memory.current", "inactive_file"), ("memory/memory.usage_in_bytes", "total_inactive_file")]


def working_set(processes: list[int]) -> float | None:
    """The memory of their containers as Kubernetes counts it, in MiB. None if a process is not in a pod."""

    def of_container(pid: int) -> int | None:
        for name, inactive in CGROUP_FILES if "kubepods" in read(pid, "cgroup") else []:
            usage = Path(f"/proc/{pid}/root/sys/fs/cgroup", name)
            if usage.exists():
                stat = dict(line.split() for line in usage.with_name("memory.stat").read_text().splitlines())
                return int(usage.read_text()) - int(stat[inactive])
        return None

    one_per_container = {read(pid, "cgroup"): pid for pid in processes}.values()
    known = [size for size in map(of_container, one_per_container) if size is not None]
    return round(sum(known) / 2**20, 1) if len(known) == len(one_per_container) else None
