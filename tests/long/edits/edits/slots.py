"""Selects the layout of the listeners' HTTP filters."""

import re
import subprocess
from pathlib import Path

FLAG = "FilterSlots"
DEFAULT_SINCE = (1, 40)


def _version(envoy: Path) -> tuple[int, int]:
    output = subprocess.check_output([envoy, "--version"], text=True)
    if not (found := re.search(r"/(\d+)\.(\d+)\.", output)):
        raise ValueError(f"{envoy} --version printed no version: {output!r}")
    return int(found[1]), int(found[2])


def runtime_flags(envoy: Path, slots: bool) -> dict[str, bool]:
    """The flag stays unset where slots are the default, so that the default is tested."""
    return {} if slots and _version(envoy) >= DEFAULT_SINCE else {FLAG: slots}
