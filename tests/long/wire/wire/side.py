"""Runs a side in its own process and network namespace, so that both sides have the same addresses and ports."""

import asyncio
import pickle
import subprocess
import sys
from pathlib import Path
from typing import Protocol

from gateway_testing.agent import LoadError
from wire.proxy import Side
from wire.records import Recording

SUITE = Path(__file__).resolve().parents[1]
ISOLATE = SUITE.parents[2] / "hack/isolate.sh"


class Scene(Protocol):
    """What one agent serves, and the requests that it gets."""

    @property
    def name(self) -> str: ...

    async def play(self, side: Side, recording: Recording) -> None: ...


def record(scene: Scene, side: Side) -> Recording:
    """Plays a scene in another process, which calls `main`."""
    side.folder.mkdir(parents=True)
    (side.folder / "input.pickle").write_bytes(pickle.dumps((scene, side)))
    command: list[str | Path] = [ISOLATE, sys.executable, SUITE / "run_side.py", side.folder]
    process = subprocess.run(command, capture_output=True, text=True, check=False)
    if process.returncode:
        return Recording(side.folder, errors=[f"the test failed: {process.stderr[-2000:]}"])
    recording: Recording = pickle.loads((side.folder / "output.pickle").read_bytes())
    return recording


def main(folder: Path) -> None:
    """Plays the scene in a side's folder."""
    scene, side = pickle.loads((folder / "input.pickle").read_bytes())
    recording = Recording(folder)
    try:
        asyncio.run(scene.play(side, recording))
    except LoadError as error:
        recording = Recording(folder, errors=[*recording.errors, str(error)])
    (folder / "output.pickle").write_bytes(pickle.dumps(recording))
