"""Gives each test the tools that the table lists for it, and a stub for each other tool.

A stub fails and leaves a record. So a missing entry shows on every machine, even if the test tolerates the failure.
run-test.sh reads these files:

    index            a line for each test: its key, a tab and its number
    NUMBER/bin/      the programs and stubs of that test, and the file `variables`
    NUMBER/unlisted  the stubs that it ran
"""

import shlex
from dataclasses import dataclass
from pathlib import Path

from .table import TOOLS
from .tool import Tool

STUB = Path(__file__).with_name("stub.sh")


@dataclass(frozen=True)
class Test:
    # nextest's binary ID and the test's name.
    key: str
    tools: frozenset[Tool]


def prepare(folder: Path, tests: list[Test], programs: dict[Tool, Path]) -> None:
    bin_folders: dict[frozenset[Tool], Path] = {}
    index = []
    for number, test in enumerate(tests):
        if test.tools not in bin_folders:
            bin_folders[test.tools] = folder / f"bin-{len(bin_folders)}"
            _link_programs(bin_folders[test.tools], {tool: programs[tool] for tool in test.tools})
        (folder / str(number)).mkdir()
        (folder / f"{number}/bin").symlink_to(bin_folders[test.tools])
        index.append(f"{test.key}\t{number}\n")
    (folder / "index").write_text("".join(index))


def _link_programs(folder: Path, listed: dict[Tool, Path]) -> None:
    folder.mkdir()
    variables = []
    for tool in TOOLS:
        if tool in listed:
            (folder / tool.name).symlink_to(listed[tool])
            for name in tool.companions:
                (folder / name).symlink_to(listed[tool].with_name(name))
            variables.append(f"export {tool.variable}={shlex.quote(str(listed[tool]))}\n")
        else:
            for name in (tool.name, *tool.companions):
                (folder / name).symlink_to(STUB)
            variables.append(f'export {tool.variable}="$bin/{tool.name}"\n')
    (folder / "variables").write_text("".join(variables))


def unlisted_uses(folder: Path, tests: list[Test]) -> list[str]:
    uses = []
    for number, test in enumerate(tests):
        record = folder / f"{number}/unlisted"
        if record.exists():
            programs = sorted(set(record.read_text().split()))
            uses.append(f"{test.key}: {', '.join(programs)}")
    return uses
