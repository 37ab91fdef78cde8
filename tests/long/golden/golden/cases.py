"""Finds the cases in a folder, and runs the plugin on one."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from .documents import GoldenError, Object
from .layers import LAYERS

TIME_LIMIT_SECONDS = 60


@dataclass(frozen=True)
class Case:
    layer: str
    folder: Path

    @property
    def name(self) -> str:
        return f"{self.layer}/{self.folder.name}"


@dataclass(frozen=True)
class Output:
    exit_code: int
    stdout: str
    stderr: str


def find_cases(root: Path) -> list[Case]:
    cases = [Case(layer, folder) for layer in LAYERS for folder in sorted(root.glob(f"{layer}/*")) if folder.is_dir()]
    if not cases:
        raise GoldenError(f"{root} has no golden cases, which are folders such as translate/NAME or xds/NAME")
    return cases


def run(plugin: Path, case: Case) -> Output:
    command = [str(plugin), "translate", "--config", str(case.folder / "config.yaml")]
    command += ["-f", str(case.folder / "in.yaml"), "-o", "json"]
    externals = case.folder / "externals.yaml"
    if externals.exists():
        command += ["--externals", str(externals)]
    if case.layer == "translate":
        command += ["--to", "status,ir", "--as-stored"]
    else:
        command += ["--from", "ir", "--to", case.layer]
    try:
        process = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=TIME_LIMIT_SECONDS)
    except subprocess.TimeoutExpired as error:
        raise GoldenError(f"{case.name}: the plugin did not finish in {TIME_LIMIT_SECONDS} s") from error
    except OSError as error:
        raise GoldenError(f"the plugin can't be started: {error}") from error
    return Output(process.returncode, process.stdout, process.stderr)


def compare(layer: str, want: Object, output: Output) -> list[str]:
    """The differences between a case's `want.yaml` and the output."""
    message = output.stderr.strip()
    if want.get("error"):
        if output.exit_code == 0:
            return ["an error is wanted, the command succeeded"]
        return [] if message else ["failed without a word on stderr"]
    if output.exit_code != 0 and not want.get("partialError"):
        return [f"exit {output.exit_code}: {message}"]
    try:
        got = json.loads(output.stdout)
    except ValueError as error:
        return [f"stdout is not JSON: {error}"]
    if not isinstance(got, dict):
        return ["stdout is not a JSON object"]
    return list(LAYERS[layer](want, got))
