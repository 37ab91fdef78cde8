"""What the control plane's configuration costs Envoy."""

import re
import shutil
import subprocess
import sys

from ..usage import cpu, pids, rss
from .setup import Figures, Setup


def requests(setup: Setup) -> Figures:
    """wrk sends requests to one route on 16 connections, for ten seconds."""
    if not shutil.which("wrk"):
        sys.exit("error: the scenario `requests` needs wrk: run `hack/get-debian.sh wrk`")
    envoys = pids("envoy")
    before = cpu(envoys)
    command = ["wrk", "-t1", "-c16", "-d10s", "-H", "Host: r0.example.com", f"http://{setup.address}/"]
    output = subprocess.check_output(command, text=True)
    used = cpu(envoys) - before

    def total(pattern: str) -> int:
        return sum(int(number) for number in re.findall(pattern, output))

    count = total(r"(\d+) requests in")
    return {
        "per_s": total(r"Requests/sec: +(\d+)"),
        "envoy_cpu_us_per_request": round(used / count * 1e6, 1) if envoys and count else None,
        "envoy_rss_mib": round(rss(envoys), 1) if envoys else None,
        "client_not_200": total(r"(?:responses:|connect|read|write|timeout) (\d+)"),
    }
