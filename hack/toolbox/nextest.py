"""Runs the selected tests with cargo-nextest, after getting the tools that they need."""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

from . import access
from .access import Test
from .sources import ROOT, Unavailable
from .table import BY_NAME, TOOLS
from .tool import Tool

REPORT = ROOT / "target/nextest/timed/junit.xml"

# The options of `nextest run` that `nextest list` rejects, without and with a value.
RUN_FLAGS = """--no-capture --nocapture --fail-fast --ff --no-fail-fast --nff --no-run --hide-progress-bar
    --no-output-indent --no-input-handler"""
RUN_OPTIONS = """-j --jobs --test-threads --retries --max-fail --no-tests --failure-output --success-output
    --status-level --final-status-level --show-progress --max-progress-running --stress-count --stress-duration
    --debugger --tracer --message-format --message-format-version"""


def without_run_options(arguments: list[str]) -> list[str]:
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument(*RUN_FLAGS.split(), action="store_true")
    parser.add_argument(*RUN_OPTIONS.split())
    return parser.parse_known_args(arguments)[1]


def without_tests_of(tools: list[Tool], arguments: list[str]) -> list[str]:
    """nextest runs the union of its filtersets, so this replaces them with a single one."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("-E", "--filterset", "--filter-expr", action="append")
    known, others = parser.parse_known_args(arguments)
    filterset = "(" + " + ".join(known.filterset or ["all()"]) + ")"
    for tool in tools:
        for pattern in tool.tests:
            binary, test = pattern.replace("/", r"\/").split(" ")
            filterset += f" - (binary(/^{binary}$/) & test(/^{test}/))"
    return ["--filterset", filterset, *others]


def list_tests(nextest: Path, arguments: list[str]) -> list[Test]:
    """Builds the tests, and returns those that `arguments` select."""
    flags = ["--locked", "--workspace", "--message-format", "json", *without_run_options(arguments)]
    listed = subprocess.run([nextest, "nextest", "list", *flags], cwd=ROOT, stdout=subprocess.PIPE)
    if listed.returncode != 0:
        sys.exit(listed.returncode)
    tests = []
    for binary_id, suite in json.loads(listed.stdout)["rust-suites"].items():
        for name, case in suite["testcases"].items():
            if case["filter-match"]["status"] == "matches":
                tools = frozenset(tool for tool in TOOLS if tool.is_needed_by(f"{suite['binary-name']} {name}"))
                tests.append(Test(f"{binary_id} {name}", tools))
    return tests


def get_tools(tests: list[Test]) -> tuple[dict[Tool, Path], dict[Tool, str]]:
    """Returns the programs that `tests` need, and the reason for each one that this system can't get."""
    programs = {}
    missing = {}
    for tool in TOOLS:
        if any(tool in test.tools for test in tests):
            try:
                programs[tool] = tool.get()
            except Unavailable as reason:
                missing[tool] = str(reason)
    return programs, missing


def report(headline: str, lines: list[str]) -> None:
    print(f"\n{headline}", *lines, sep="\n  ", file=sys.stderr)


def run_tests(arguments: list[str]) -> int:
    nextest = BY_NAME["cargo-nextest"].get()
    if "--help" in arguments or "-h" in arguments:
        return subprocess.run([nextest, "nextest", "run", "--help"]).returncode
    selected = list_tests(nextest, arguments)
    programs, missing = get_tools(selected)
    runnable = [test for test in selected if test.tools.isdisjoint(missing)]
    if missing:
        arguments = without_tests_of(list(missing), arguments)

    with tempfile.TemporaryDirectory(prefix="gateway-tools-") as temporary:
        folder = Path(temporary)
        # One test runs a program as another user, who searches the same PATH.
        folder.chmod(0o755)
        access.prepare(folder, runnable, programs)
        command = [str(nextest), "nextest", "run", "--locked", "--workspace", *arguments]
        with subprocess.Popen(command, cwd=ROOT, env={**os.environ, "GATEWAY_TEST_TOOLS": temporary}) as process:
            try:
                status = process.wait()
            except KeyboardInterrupt:
                # nextest got the signal too, and stops its tests.
                status = process.wait()
        unlisted = access.unlisted_uses(folder, runnable)

    if unlisted:
        report("error: these tests ran a tool that hack/toolbox/table.py doesn't list them for:", unlisted)
        status = status or 1
    for tool, reason in missing.items():
        keys = [test.key for test in selected if tool in test.tools]
        report(f"not run: {len(keys)} of {len(selected)} tests, which need {tool.name}:", keys)
        print(reason, file=sys.stderr)
    if missing and (os.environ.get("CI") or os.environ.get("REQUIRE_TOOLS")):
        print("error: all tests must run, because CI or REQUIRE_TOOLS is set", file=sys.stderr)
        status = status or 1
    return status


def print_slowest(count: int) -> None:
    if not REPORT.exists():
        sys.exit("error: no durations are recorded. Run `make test` first.")
    durations = []
    for case in ElementTree.parse(REPORT).iter("testcase"):
        durations.append((float(case.attrib["time"]), f"{case.attrib['classname']} {case.attrib['name']}"))
    for seconds, test in sorted(durations, reverse=True)[:count]:
        print(f"{seconds:7.1f} s  {test}")
