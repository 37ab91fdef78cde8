"""Loads one route to saturation with wrk."""

import re
import shutil
import sys
from dataclasses import dataclass


@dataclass(frozen=True)
class Summary:
    requests: int
    per_s: int
    failures: int


def command(authority: str, seconds: int) -> list[str]:
    if not shutil.which("wrk"):
        sys.exit("error: this measurement needs wrk: run `hack/get-debian.sh wrk`")
    return ["wrk", "-t1", "-c16", f"-d{seconds}s", "-H", "Host: r0.example.com", f"http://{authority}/"]


def summary(output: str) -> Summary:
    def total(pattern: str) -> int:
        return sum(int(number) for number in re.findall(pattern, output))

    return Summary(
        requests=total(r"(\d+) requests in"),
        per_s=total(r"Requests/sec: +(\d+)"),
        failures=total(r"(?:responses:|connect|read|write|timeout) (\d+)"),
    )
