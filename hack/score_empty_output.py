#!/usr/bin/env python3
"""Check that tests/golden/known.yaml lets no golden case pass for a program that only prints `{}`.

hack/score_empty_output.py SCORE CORPUS [CORPUS ...]     SCORE is the scoring script of the golden cases
"""

import argparse
import re
import subprocess
import sys
import tempfile
from pathlib import Path

KNOWN = Path(__file__).resolve().parent.parent / "tests/golden/known.yaml"
CASE = re.compile(r"^(?:translate|xds|infra)/\S+$", re.MULTILINE)


def passing_cases(score: str, corpus: str, program: Path, *flags: str) -> set[str]:
    """The cases that `program` passes, as LAYER/NAME."""
    command = [sys.executable, score, "--bin", str(program), "--corpus", corpus, "--list", "pass", *flags]
    output = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    if "cases agree" not in output:
        sys.exit(f"error: {corpus} has no golden cases")
    return set(CASE.findall(output))


def excused_cases(score: str, corpus: str, program: Path) -> set[str]:
    """The cases that `program` passes only because of known.yaml."""
    passing = passing_cases(score, corpus, program, "--known", str(KNOWN))
    if not passing:
        return passing
    # A case that expects no resources passes without any entry.
    names = "|".join(re.escape(case.split("/")[1]) for case in passing)
    return passing - passing_cases(score, corpus, program, "--only", f"^({names})$")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("score")
    parser.add_argument("corpus", nargs="+")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        program = Path(directory) / "empty-output"
        program.write_text("#!/bin/sh\necho '{}'\n")
        program.chmod(0o755)
        excused = [case for corpus in arguments.corpus for case in excused_cases(arguments.score, corpus, program)]
    if excused:
        sys.exit(f"error: known.yaml excuses the output {{}}; narrow its entries for {', '.join(sorted(excused))}")
    print("known.yaml excuses the output {} in no case")


if __name__ == "__main__":
    main()
