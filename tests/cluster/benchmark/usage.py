"""Reads the CPU time and memory of the control plane's processes."""

import os
import re
from pathlib import Path

HZ = os.sysconf("SC_CLK_TCK")


def pids(name: str) -> list[int]:
    out = []
    for p in os.listdir("/proc"):
        if p.isdigit():
            try:
                argv = Path(f"/proc/{p}/cmdline").read_text().split("\0")
                if os.path.basename(argv[0]) == name and not {"shutdown-manager", "shutdown"} & set(argv):
                    out.append(int(p))
            except OSError:
                pass
    return out


def cpu(processes: list[int]) -> float:
    """User and system time, in seconds."""
    stats = (Path(f"/proc/{p}/stat").read_text().rsplit(")", 1)[1].split() for p in processes)
    return sum(int(fields[11]) + int(fields[12]) for fields in stats) / HZ


def rss(processes: list[int]) -> float:
    """Resident memory, in MiB."""
    return sum(int(re.findall(r"VmRSS:\s+(\d+)", Path(f"/proc/{p}/status").read_text())[0]) for p in processes) / 1024
