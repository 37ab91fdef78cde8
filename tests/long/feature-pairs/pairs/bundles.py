"""Checks that the support bundle of an agent opens, and gives the agent's verdicts."""

import json
import subprocess
import tarfile
from pathlib import Path

from gateway_testing.agent import API_SOCKET, LoadError
from gateway_testing.data import Json

# A bundle has no protobuf descriptors. It lists the Route under `altered`, and still has the agent's verdict on it.
REDACTED_FEATURE = "transcoder"


def _plugin(plugin: Path, folder: Path, *arguments: str) -> str:
    """The exit code 1 only says that an object is broken."""
    done = subprocess.run([plugin, *arguments], cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode not in (0, 1) or "error:" in done.stderr:
        raise LoadError(f"kubectl gateway {arguments[0]} exited with {done.returncode}: {done.stderr}")
    return done.stdout


def _states(rows: list[Json]) -> dict[tuple[str, str, str], tuple[str, str]]:
    keys = [(row["object"]["kind"], row["object"]["name"], row.get("parent", "")) for row in rows]
    return {key: (row["state"], row.get("code", "")) for key, row in zip(keys, rows, strict=True)}


def _altered(bundle: Path) -> list[Json]:
    """The objects whose status changes if they are translated as the bundle has them."""
    with tarfile.open(bundle) as archive:
        [member] = [member for member in archive if Path(member.name).name == "bundle.json"]
        file = archive.extractfile(member)
        assert file
        return list(json.load(file).get("altered", []))


def faults(plugin: Path, folder: Path, rows: list[Json], may_be_altered: list[str]) -> dict[str, str]:
    """What is wrong with the bundle of the agent in `folder`, by the name of an object. `rows` are its status."""
    sources = ["-f", "objects", "--config", "envoy-gateway.yaml", "--agent", f"unix:{folder / API_SOCKET}"]
    _plugin(plugin, folder, "bundle", *sources, "-o", "bundle.tar.gz")
    recorded = _states(
        json.loads(_plugin(plugin, folder, "status", "-A", "--from", "bundle.tar.gz", "-o", "json"))["items"]
    )

    found = {}
    for item in _altered(folder / "bundle.tar.gz"):
        if not item["name"].startswith(tuple(may_be_altered)):
            found[item["name"]] = f"redaction changes the status of its {item['kind']}"
    for (kind, name, parent), state in _states(rows).items():
        if recorded.get((kind, name, parent)) != state:
            found[name] = f"its {kind} is {recorded.get((kind, name, parent))} in the bundle, and {state} in the agent"
    return found
