#!/usr/bin/env python3
"""Fails if the working tree breaks the API that a crate had in an earlier commit. Run it in the workspace's root.

  hack/released_api.py PACKAGE COMMIT

It compares public paths, so an item may move to another module or crate. cargo-semver-checks can't do that, because it
doesn't follow re-exports across crates.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from exports.items import Workspace
from exports.promises import breaks

RUSTDOC = Path(__file__).resolve().parent / "exports/rustdoc.sh"
WORK = Path(os.environ.get("CARGO_TARGET_DIR") or "target").resolve() / "released-api"
BUILD = WORK / "build"
COPY = WORK / "source"


def cargo(source: Path, *arguments: str) -> str:
    env = {**os.environ, "CARGO_TARGET_DIR": str(BUILD), "RUSTDOC": str(RUSTDOC)}
    return subprocess.check_output(["cargo", *arguments, "--quiet", "--locked"], cwd=source, env=env, text=True)


def package_flags(source: Path, package: str) -> list[str]:
    """Selects the package, and its dependencies in the workspace."""
    tree = cargo(source, "tree", "--package", package, "--edges=normal", "--prefix=none")
    return sorted({f"--package={line.split()[0]}" for line in tree.splitlines() if f"({source}" in line})


def copy_working_tree() -> Path:
    """The copy has the same place and file times in each run, so that Cargo rebuilds only what has changed."""
    if COPY.exists():
        shutil.rmtree(COPY)
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
    for file in map(Path, names.split("\0")):
        if file.is_file():
            (COPY / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(file, COPY / file)
    return COPY


def unhide(source: Path) -> None:
    """Removes `doc(hidden)`. For a hidden type, rustdoc doesn't say whether it has auto traits such as `Send`."""
    for file in source.rglob("*.rs"):
        times = file.stat()
        file.write_bytes(file.read_bytes().replace(b"doc(hidden)", b"allow(missing_docs)"))
        os.utime(file, ns=(times.st_atime_ns, times.st_mtime_ns))


def document(source: Path, package: str) -> Path:
    unhide(source)
    output = BUILD / "doc"
    if output.exists():
        shutil.rmtree(output)
    cargo(source, "doc", "--no-deps", "--lib", *package_flags(source, package))
    return output


def document_commit(commit: str, package: str) -> Path:
    version = subprocess.check_output(["rustc", "--version"], text=True).split()[1]
    kept = WORK / f"{package}-{commit}-{version}"
    if kept.exists():
        return kept
    print(f"reading the API of {commit[:8]}", file=sys.stderr)
    with tempfile.TemporaryDirectory() as temporary:
        source = Path(temporary).resolve()
        subprocess.run(["tar", "-xC", source], input=subprocess.check_output(["git", "archive", commit]), check=True)
        # Both versions share the builds of libraries. Cargo would also take one version's crates for the other's.
        clean = ["clean", *package_flags(source, package)]
        cargo(source, *clean)
        try:
            document(source, package).rename(kept)
        finally:
            cargo(source, *clean)
    return kept


def main(package: str, revision: str) -> None:
    commit = subprocess.run(["git", "rev-parse", "--verify", f"{revision}^{{commit}}"], capture_output=True, text=True)
    if commit.returncode != 0:
        sys.exit(f"error: this clone has no commit {revision}. In a shallow clone, run: git fetch --unshallow")
    released = document_commit(commit.stdout.strip(), package)
    print("reading the API of the working tree", file=sys.stderr)
    current = document(copy_working_tree(), package)
    found, paths = breaks(Workspace(released), Workspace(current), package.replace("-", "_"))
    if found:
        print(*found, sep="\n", flush=True)
        sys.exit(f"error: these changes break the API that {package} had in {revision}")
    print(f"{package} keeps all {paths} paths of {revision}, with their fields, variants and signatures")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        main(sys.argv[1], sys.argv[2])
    except subprocess.CalledProcessError as error:
        sys.exit(f"error: {error}")
