"""Writes the third-party notices of a binary. cargo-about finds those of the crates, and this script adds the rest.

.venv/bin/python hack/releasing/notices.py gateway-agent|kubectl-gateway >THIRD-PARTY-NOTICES
"""

import functools
import html
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from importlib.metadata import distribution
from pathlib import Path
from typing import Any

from platforms import PLATFORMS, ROOT

FILE_NAME = "THIRD-PARTY-NOTICES"
PACKAGES = ("gateway-agent", "kubectl-gateway")
RULE = "=" * 100

INTRODUCTION = """\
{package} includes the third-party software that is listed below, with its licenses. Some of it is linked
only on some platforms. The unmodified source of each crate is available from https://crates.io/crates/NAME/VERSION.

It also includes API definitions from Envoy (https://www.envoyproxy.io), Envoy Gateway (https://gateway.envoyproxy.io),
Gateway API (https://gateway-api.sigs.k8s.io) and OpenTelemetry (https://opentelemetry.io), licensed under Apache-2.0.
"""

# What the text applies to, and the text.
Notice = tuple[list[str], str]


@functools.cache
def cargo_about() -> dict[str, Any]:
    """The report for the workspace on all platforms. It accepts the licenses that deny.toml accepts."""
    policy = (ROOT / "deny.toml").read_text()
    allowed = [name for names in re.findall(r"allow = \[(.*?)\]", policy, re.S) for name in re.findall('"(.+)"', names)]
    targets = [item.target for item in PLATFORMS]
    tool = subprocess.check_output([ROOT / "hack/tools.py", "get", "cargo-about"], text=True).strip()
    subprocess.run(["cargo", "fetch", "--quiet", "--locked"], cwd=ROOT, check=True)
    with tempfile.TemporaryDirectory() as work:
        config, report = Path(work, "about.toml"), Path(work, "report.json")
        config.write_text(
            f"accepted = {json.dumps(allowed)}\ntargets = {json.dumps(targets)}\n"
            "ignore-dev-dependencies = true\nignore-build-dependencies = true\n"
            # License files are in a crate's root. Searching all source files takes minutes.
            "max-depth = 1\n"
        )
        command = [tool, "generate", "--frozen", "--fail", "--format=json", f"--config={config}"]
        subprocess.run([*command, f"--output-file={report}", "--workspace"], cwd=ROOT, check=True)
        found: dict[str, Any] = json.loads(report.read_text())
        return found


def crate_notices(package: str) -> Iterator[Notice]:
    tree = ["cargo", "tree", "--quiet", "--locked", f"--package={package}", "--edges=normal", "--prefix=none"]
    tree += [f"--target={item.target}" for item in PLATFORMS if item.system == "linux" or package == "kubectl-gateway"]
    used = set(re.findall(r"^(\S+) v(\S+)", subprocess.check_output(tree, cwd=ROOT, text=True), re.MULTILINE))
    for license in cargo_about()["licenses"]:
        # The crates of this repository have no source.
        crates = {(it["name"], it["version"]) for user in license["used_by"] if (it := user["crate"])["source"]}
        if crates & used:
            yield sorted(" ".join(crate) for crate in crates & used), license["text"]


def c_source_notices() -> Iterator[Notice]:
    """C code that a crate compiles. Its license is not the crate's."""
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--locked", "--format-version=1"], cwd=ROOT))
    crates = {crate["name"]: Path(crate["manifest_path"]).parent for crate in metadata["packages"]}
    (header,) = crates["lua-src"].glob("lua-5.2.*/lua.h")
    (comment,) = re.findall(r"\* (Copyright \(C\) [^\n]+\n\*\n.+?)\n\*{10}", header.read_text(), re.S)
    yield ["lua-src (Lua 5.2)"], re.sub(r"^\* ?", "", comment, flags=re.MULTILINE)
    yield ["jemalloc"], (crates["tikv-jemalloc-sys"] / "jemalloc/COPYING").read_text()


def toolchain_notices(package: str) -> Iterator[Notice]:
    """The libraries that Rust and Zig link."""
    sysroot = Path(subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip())
    page = (sysroot / "share/doc/rust/COPYRIGHT-library.html").read_text()
    text = html.unescape(re.sub(r"<head>.*?</head>|<[^>]+>", "", page, flags=re.S))
    yield ["rust-std (Rust's standard library)"], re.sub(r"\n\s*\n", "\n\n", re.sub(r"(?m)^ +", "", text))

    libraries = {
        "musl": "lib/libc/musl/COPYRIGHT",
        "libunwind": "lib/libunwind/LICENSE.TXT",
        "compiler-rt (Zig)": "LICENSE",
        **({"mingw-w64": "lib/libc/mingw/COPYING"} if package == "kubectl-gateway" else {}),
    }
    for name, path in libraries.items():
        yield [name], Path(str(distribution("ziglang").locate_file(f"ziglang/{path}"))).read_text()


def generate(package: str) -> bytes:
    subprocess.run(["make", "--quiet", ".venv/cross", ".venv/releasing"], cwd=ROOT, check=True, stdout=sys.stderr)
    notices = [*crate_notices(package), *c_source_notices(), *toolchain_notices(package)]
    if package == "gateway-agent":
        license = distribution("certifi").read_text("licenses/LICENSE")
        if not license:
            raise SystemExit("error: the installed certifi has no licenses/LICENSE")
        notices.append((["certifi (the CA certificates of the image)"], license))
    sections = ("\n".join([RULE, *names, RULE, "", text.strip("\n"), ""]) for names, text in notices)
    return "\n".join([INTRODUCTION.format(package=package), *sections]).encode()


def names(text: str) -> set[str]:
    """The first word of each entry: a crate, or another component as the SBOM names it."""
    headings = re.findall(rf"^{RULE}\n(.+?)\n{RULE}$", text, re.S | re.MULTILINE)
    return {line.split()[0] for heading in headings for line in heading.splitlines()}


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in PACKAGES:
        raise SystemExit(__doc__)
    sys.stdout.buffer.write(generate(sys.argv[1]))
