"""Installs conda-forge's packages with py-rattler. conda.lock pins each package and all its dependencies."""

import asyncio
import importlib
import json
import multiprocessing
import platform
import sys
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

from .sources import STORE, InstallError, Source, Unavailable, require_platform, unpack_wheel
from .store import fill_once

CHANNEL = "conda-forge"
LOCK_FILE = Path(__file__).with_name("conda.lock")
OLDEST_GLIBC = (2, 28)
RATTLER_VERSION = "0.30.2"
RATTLER_CHECKSUM = "6dfcae2273c57529c87c8a54c3a6cf3c4c0dcb152ce5ad1d912837acbaab40ba"


def import_rattler() -> ModuleType:
    folder = STORE / f"py-rattler-{RATTLER_VERSION}"
    fill_once(folder, lambda: unpack_wheel(f"py-rattler=={RATTLER_VERSION}", (RATTLER_CHECKSUM,), folder))
    sys.path.insert(0, str(folder))
    return importlib.import_module("rattler")


def child_process() -> ProcessPoolExecutor:
    """py-rattler's threads can crash Python while it shuts down. A forked worker exits without that step."""
    return ProcessPoolExecutor(1, multiprocessing.get_context("fork"))


def read_lock() -> dict[str, dict[str, str]]:
    """For each `Conda.specs`, the SHA-256 of each file in the channel."""
    locked: dict[str, dict[str, str]] = json.loads(LOCK_FILE.read_text())
    return locked


@dataclass(frozen=True)
class Conda(Source):
    """`specs` has one or more `NAME=VERSION`, separated by spaces."""

    specs: str

    def files(self) -> dict[str, str]:
        locked = read_lock()
        if self.specs not in locked:
            raise InstallError(f"{LOCK_FILE.name} has no entry for {self.specs}. Run: hack/tools.py lock")
        return locked[self.specs]

    def pin(self) -> str:
        # The installer writes the absolute path into some files, so a checkout that has moved installs them again.
        return f"{STORE} {self.files()}"

    def check_system(self) -> None:
        require_platform("Linux x86_64")
        library, version = platform.libc_ver()
        if library != "glibc" or tuple(map(int, version.split(".")[:2])) < OLDEST_GLIBC:
            raise Unavailable(f"the pinned build needs glibc {OLDEST_GLIBC[0]}.{OLDEST_GLIBC[1]} or newer")

    def install(self, prefix: Path, program: str) -> None:
        with child_process() as child:
            child.submit(self._install, prefix).result()

    def _install(self, prefix: Path) -> None:
        rattler = import_rattler()
        exceptions = importlib.import_module("rattler.exceptions")
        channel = rattler.Channel(CHANNEL).base_url
        records = []
        for path, checksum in self.files().items():
            subdir, file = path.split("/")
            name, version, build = file.removesuffix(".conda").removesuffix(".tar.bz2").rsplit("-", 2)
            package = rattler.PackageRecord(
                name, version, rattler.BuildString(build), 0, subdir, sha256=bytes.fromhex(checksum)
            )
            records.append(rattler.RepoDataRecord(package, file, channel + path, channel))
        cache = STORE / "conda-packages"
        try:
            asyncio.run(rattler.install(records, prefix, cache, execute_link_scripts=False, show_progress=False))
        except exceptions.InstallerError as error:
            raise InstallError(f"could not install {self.specs}: {error}") from error

    def solve(self) -> dict[str, str]:
        rattler = import_rattler()
        build = rattler.BuildString("0")
        system = []
        for name, version in {"__glibc": ".".join(map(str, OLDEST_GLIBC)), "__linux": "4.18", "__unix": "0"}.items():
            system.append(rattler.GenericVirtualPackage(rattler.PackageName(name), rattler.Version(version), build))
        specs = self.specs.split()
        solving = rattler.solve([CHANNEL], specs, platforms=["linux-64", "noarch"], virtual_packages=system)
        return {f"{record.subdir}/{record.file_name}": record.sha256.hex() for record in asyncio.run(solving)}


def update_lock(sources: list[Conda]) -> None:
    """Adds the missing entries, and removes the unused ones."""
    before = read_lock()
    with child_process() as child:
        after = {source.specs: before.get(source.specs) or child.submit(source.solve).result() for source in sources}
    LOCK_FILE.write_text(json.dumps(after, indent=2, sort_keys=True) + "\n")
