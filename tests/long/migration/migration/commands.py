"""Runs kubectl, Helm and the plugin, and waits for conditions."""

import json
import os
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

Json = dict[str, Any]

FOLDER = Path(__file__).resolve().parent.parent
ROOT = FOLDER.parents[2]
CONTROL_PLANE = "envoy-gateway-system"
RELEASE = "eg"
TIMEOUT_SECONDS = 300


class CheckError(Exception):
    """A command failed, or the cluster is not as expected."""


def ensure(condition: object, problem: str) -> None:
    if not condition:
        raise CheckError(problem)


def attempt(*command: str | Path, stdin: str = "") -> subprocess.CompletedProcess[str]:
    """Runs a command, whatever its exit code."""
    return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=3 * TIMEOUT_SECONDS)


def run(*command: str | Path, stdin: str = "", code: int = 0) -> subprocess.CompletedProcess[str]:
    """Runs a command that must exit with `code`."""
    result = attempt(*command, stdin=stdin)
    ensure(
        result.returncode == code,
        f"`{shlex.join(map(str, command))}` exited with {result.returncode}, not {code}:\n"
        f"{result.stdout[-4000:]}{result.stderr[-4000:]}",
    )
    return result


def kubectl(*arguments: str, stdin: str = "") -> str:
    return run("kubectl", *arguments, stdin=stdin).stdout


def get(*arguments: str) -> Json:
    return dict(json.loads(kubectl("get", *arguments, "-o", "json")))


def items(*arguments: str) -> list[Json]:
    return list(get(*arguments)["items"])


def helm(*arguments: str | Path, code: int = 0) -> str:
    """Returns stdout, or stderr if the command must fail."""
    result = run(os.environ.get("HELM_BINARY", "helm"), *arguments, "-n", CONTROL_PLANE, code=code)
    return result.stderr if code else result.stdout


def plugin(*arguments: str, stdin: str = "", code: int = 0) -> str:
    """Returns stdout and stderr, without the line breaks."""
    result = run("kubectl", "gateway", *arguments, stdin=stdin, code=code)
    return " ".join((result.stdout + result.stderr).split())


def eventually[T](what: str, check: Callable[[], T]) -> T:
    """Repeats `check` until it raises no CheckError."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return check()
        except CheckError as problem:
            if time.monotonic() > deadline:
                raise CheckError(f"waited {TIMEOUT_SECONDS} s for {what}: {problem}") from None
        time.sleep(2)
