"""The version and the platforms of a release."""

import platform
import re
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
VERSION: str = re.findall(r'^version = "(.+)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[0]
HOST_SYSTEM = platform.system().lower()
HOST_ARCH = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())


class Platform(NamedTuple):
    """An OS and an architecture by Go's names, which krew and OCI use, and their Rust target."""

    system: str
    arch: str
    target: str


PLATFORMS = [
    Platform("linux", "amd64", "x86_64-unknown-linux-musl"),
    Platform("linux", "arm64", "aarch64-unknown-linux-musl"),
    Platform("darwin", "amd64", "x86_64-apple-darwin"),
    Platform("darwin", "arm64", "aarch64-apple-darwin"),
    Platform("windows", "amd64", "x86_64-pc-windows-gnu"),
    Platform("windows", "arm64", "aarch64-pc-windows-gnullvm"),
]
TARGETS = {(item.system, item.arch): item.target for item in PLATFORMS}
