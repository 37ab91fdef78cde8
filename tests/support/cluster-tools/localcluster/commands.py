"""Runs commands on the host and in the cluster's network namespace."""

import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from .settings import KUBECONFIG, NETNS

Argument = str | Path


def sh(
    *cmd: Argument,
    check: bool = True,
    stdout: int | None = None,
    stderr: int | None = None,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
) -> None:
    subprocess.run([str(c) for c in cmd], check=check, stdout=stdout, stderr=stderr, cwd=cwd, env=env)


def inside(*cmd: Argument) -> list[str]:
    """Uses nsenter and not `ip netns exec`, which would hide /sys/fs/cgroup."""
    return ["nsenter", f"--net=/run/netns/{NETNS}", *map(str, cmd)]


def kubectl(*args: str, check: bool = False, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
    run = subprocess.run(
        inside("kubectl", f"--kubeconfig={KUBECONFIG}", *args), capture_output=True, text=True, input=stdin
    )
    if check and run.returncode:
        sys.exit(f"kubectl {' '.join(args)}: {run.stderr}")
    return run
