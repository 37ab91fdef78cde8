"""Writes the CycloneDX SBOM of one binary.

Cargo.lock also lists the crates of tests, build scripts, macros and other platforms. `cargo tree` resolves the features
of one package for one target, so it lists only the crates that go to the linker.
"""

import json
import re
import subprocess
from collections.abc import Sequence
from importlib.metadata import version as installed_version
from pathlib import Path
from typing import Any
from urllib.parse import quote

from platforms import ROOT

Component = dict[str, Any]

# Build dependencies whose C code is linked, by the crate that compiles it.
C_SOURCES = {"mlua-sys": ("lua-src", "MIT")}
# The libraries that the linker adds to a Linux binary, and their licenses.
MUSL_LIBRARIES = {"musl": "MIT", "libunwind": "Apache-2.0 WITH LLVM-exception"}

TREE_LINE = re.compile(r"(\d+)(\S+) v(\S+).*\|(.*?)(?: \(\*\))?")
LOCK_ENTRY = re.compile(r'^name = "(.+)"\nversion = "(.+)"\n(?:source = .+\nchecksum = "(.+)")?', re.MULTILINE)
# A crate in the source path of a panic message.
SOURCE_PATH = re.compile(rb"registry[/\\]src[/\\][\w.-]+[/\\]([\w-]+-\d+\.\d+\.\d+[\w.+-]*)[/\\]")


def component(kind: str, name: str, version: str | None, license: str) -> Component:
    """A library. `kind` is the type of its package URL."""
    purl = f"pkg:{kind}/{name}" + (f"@{quote(version)}" if version else "")
    # Older crates separate alternative licenses with a slash.
    licenses = [{"expression": re.sub(r" */ *", " OR ", license)}] if license else []
    versioned = {"version": version} if version else {}
    return {"type": "library", "bom-ref": purl, "name": name, **versioned, "purl": purl, "licenses": licenses}


def ca_certificates() -> Component:
    return {**component("pypi", "certifi", installed_version("certifi"), "MPL-2.0"), "type": "data"}


def validate(name: str, text: str) -> None:
    # These imports take seconds, so they wait until the input has passed all other checks.
    from cyclonedx.schema import SchemaVersion
    from cyclonedx.validation.json import JsonStrictValidator

    if problem := JsonStrictValidator(SchemaVersion.V1_6).validate_str(text):
        raise SystemExit(f"error: {name} is not valid CycloneDX: {problem}")


def write(path: Path, package: str, target: str, binary: bytes, more: Sequence[Component] = ()) -> None:
    """Describes `binary`, which is `package` built for `target`. `more` is shipped with it."""
    lock = (ROOT / "Cargo.lock").read_text()
    locked = {(name, version): checksum for name, version, checksum in LOCK_ENTRY.findall(lock)}
    unlocked = {found.decode() for found in SOURCE_PATH.findall(binary)} - {"-".join(crate) for crate in locked}
    if foreign := sorted(unlocked):
        raise SystemExit(f"error: {package} for {target} has {foreign[0]}, which is not in Cargo.lock; rebuild it")

    components: dict[str, Component] = {}
    edges: dict[str, set[str]] = {}

    def add(item: Component, parent: str | None) -> str:
        reference: str = item["bom-ref"]
        components[reference] = item
        edges.setdefault(reference, set())
        if parent:
            edges[parent].add(reference)
        return reference

    def crate(name: str, version: str, license: str) -> Component:
        # Only the crates of this repository have no checksum. They are not on crates.io.
        if checksum := locked[name, version]:
            return {**component("cargo", name, version, license), "hashes": [{"alg": "SHA-256", "content": checksum}]}
        return component("generic", name, version, license)

    tree = ["cargo", "tree", "--quiet", "--locked", "--package", package, "--target", target, "--color=never"]
    tree += ["--edges=normal,no-proc-macro", "--prefix=depth", "--format={p}|{l}"]
    ancestors: list[str] = []
    for line in subprocess.check_output(tree, cwd=ROOT, text=True).splitlines():
        if not (match := TREE_LINE.fullmatch(line)):
            raise SystemExit(f"error: unexpected output of cargo tree: {line}")
        depth, name, version, license = match.groups()
        del ancestors[int(depth) :]
        ancestors.append(add(crate(name, version, license), ancestors[-1] if ancestors else None))
        if name in C_SOURCES:
            source, license = C_SOURCES[name]
            add(crate(source, next(version for name, version in locked if name == source), license), ancestors[-1])

    root = ancestors[0]
    rustc = re.search(rb"rustc version (\d+\.\d+\.\d+)", binary)
    add(component("generic", "rust-std", rustc[1].decode() if rustc else None, "MIT OR Apache-2.0"), root)
    if target.endswith("linux-musl"):
        for name, license in MUSL_LIBRARIES.items():
            add(component("generic", name, None, license), root)
    for item in more:
        add(item, root)

    properties = [{"name": "cdx:rustc:sbom:target:triple", "value": target}]
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"component": {**components.pop(root), "type": "application"}, "properties": properties},
        "components": [item for _, item in sorted(components.items())],
        "dependencies": [{"ref": name, "dependsOn": sorted(children)} for name, children in sorted(edges.items())],
    }
    text = json.dumps(document, indent=2) + "\n"
    validate(path.name, text)
    path.write_text(text)
