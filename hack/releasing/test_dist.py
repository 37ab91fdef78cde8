"""Tests the packaging of a release, and reads the result with the tools that users have. Run `make test-release`.

BINARIES names a directory with kubectl-gateway and gateway-agent, which are packaged. Nothing is compiled.
DIST names a finished release, which is checked instead.
"""

import gzip
import json
import os
import re
import shutil
import struct
import subprocess
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path
from typing import Any

import notices
import oci
from platforms import HOST_ARCH, ROOT, VERSION

PLACEHOLDER = "ghcr.io/gateway-agent/gateway-agent"
# As long as the placeholder, so that it can replace the default image in a compiled plugin.
REGISTRY, REPOSITORY = "registry.example:5000", "team/gateways"
URL = "https://downloads.example/gateway"
PLUGIN = f"kubectl-gateway-linux-{HOST_ARCH}"
AGENT = f"gateway-agent-linux-{HOST_ARCH}"
OTHER_ARCH = "arm64" if HOST_ARCH == "amd64" else "amd64"
OCI_ARCHIVE = f"gateway-agent-v{VERSION}.oci.tar"

TEMPORARY = tempfile.TemporaryDirectory()
WORK = Path(TEMPORARY.name)
IS_GIVEN = bool(os.environ.get("DIST"))
DIST = Path(os.environ["DIST"]).resolve() if IS_GIVEN else WORK / "dist"
# Generating the notices needs cargo-about, which takes minutes to compile.
GIVEN_NOTICES = WORK / "notices.txt"


def run(*command: str | Path, cwd: Path = ROOT) -> str:
    # readelf prints the checksum after a symbol file's name as raw bytes.
    return subprocess.check_output(command, cwd=cwd, text=True, errors="replace")


def package(binaries: Path, out: Path, *flags: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(ROOT / "hack/releasing/dist.py"), "--no-build", f"--binaries={binaries}"]
    command += [f"--out={out}", f"--registry={REGISTRY}", f"--repository={REPOSITORY}", f"--url={URL}"]
    command += [f"--notices={GIVEN_NOTICES}", *flags]
    # The chart would download the Gateway API CRDs.
    return subprocess.run(command, capture_output=True, text=True, env={**os.environ, "GATEWAY_API_CRDS": "none"})


def elf(arch: str, segment: int = 1) -> bytes:
    """The headers of an ELF file with one segment of the given type."""
    header = struct.pack("<16s2xH12xQ14xHH6x", b"\x7fELF\x02\x01", oci.MACHINES[arch], 64, 56, 1)
    return header + struct.pack("<I52x", segment)


def directory(files: dict[str, bytes]) -> Path:
    path = Path(tempfile.mkdtemp(dir=WORK))
    for name, content in files.items():
        (path / name).write_bytes(content)
    return path


def unpacked(archive: Path) -> Path:
    path = directory({})
    run("tar", "-xf", archive, "-C", path)
    return path


def setUpModule() -> None:
    unittest.addModuleCleanup(TEMPORARY.cleanup)
    GIVEN_NOTICES.write_text("The notices that were given.\n")
    if IS_GIVEN:
        return
    binaries = directory({f"gateway-agent-linux-{OTHER_ARCH}": elf(OTHER_ARCH)})
    for name, copy in (("kubectl-gateway", PLUGIN), ("gateway-agent", AGENT)):
        shutil.copy(Path(os.environ["BINARIES"], name), binaries / copy)
    plugin = binaries / PLUGIN
    plugin.write_bytes(plugin.read_bytes().replace(PLACEHOLDER.encode(), f"{REGISTRY}/{REPOSITORY}".encode()))
    result = package(binaries, DIST, "--dynamic-agent")
    if result.returncode:
        raise AssertionError(result.stderr)


class Release(unittest.TestCase):
    def setUp(self) -> None:
        self.image, self.digest = (DIST / "image.txt").read_text().strip().split("@")

    def skopeo(self, *arguments: str) -> str:
        return run(run("hack/tools.py", "get", "skopeo").strip(), "--insecure-policy", *arguments)

    def image_parts(self) -> tuple[dict[str, Any], Path]:
        """The configuration and the only layer of the image for this machine."""
        copy = directory({})
        self.skopeo("copy", "--quiet", f"oci-archive:{DIST / OCI_ARCHIVE}", f"dir:{copy}")
        manifest = json.loads((copy / "manifest.json").read_text())
        config = json.loads((copy / manifest["config"]["digest"].split(":")[1]).read_text())["config"]
        (layer,) = (copy / item["digest"].split(":")[1] for item in manifest["layers"])
        return config, layer

    def programs(self) -> dict[str, tuple[Path, Path]]:
        """The directory that each program is shipped in for this machine, and its binary."""
        plugin = unpacked(DIST / f"kubectl-gateway-v{VERSION}-linux-{HOST_ARCH}.tar.gz")
        _, layer = self.image_parts()
        image = unpacked(layer)
        return {
            "kubectl-gateway": (plugin, plugin / "kubectl-gateway"),
            "gateway-agent": (image, image / oci.AGENT.lstrip("/")),
        }

    def test_binaries_are_stripped_and_name_their_symbol_files(self) -> None:
        for program, (_, binary) in self.programs().items():
            with self.subTest(program):
                name = f"{program}-v{VERSION}-linux-{HOST_ARCH}.debug"
                self.assertNotIn(".symtab", run("readelf", "--sections", binary))
                self.assertIn(name, run("readelf", "--string-dump=.gnu_debuglink", binary))
                symbols = directory({name: gzip.decompress((DIST / f"{name}.gz").read_bytes())}) / name
                self.assertIn("gateway_translate", run("nm", symbols))

    def test_notices_are_shipped_and_cover_the_sbom(self) -> None:
        for program, (root, _) in self.programs().items():
            with self.subTest(program):
                text = (root / notices.FILE_NAME).read_text()
                if not IS_GIVEN:
                    self.assertEqual(text, GIVEN_NOTICES.read_text())
                    continue
                for path in DIST.glob(f"{program}-*.cdx.json"):
                    linked = {item["name"] for item in json.loads(path.read_text())["components"]}
                    third_party = {name for name in linked if not name.startswith("gateway-")}
                    self.assertEqual(third_party - notices.names(text), set())
        self.assertIn(f"- from: {notices.FILE_NAME}\n", (DIST / "index/plugins/gateway.yaml").read_text())

    def test_checksums_cover_every_file(self) -> None:
        verified = re.findall(r"(.+): OK", run("sha256sum", "--check", "--strict", "checksums.txt", cwd=DIST))
        self.assertCountEqual([*verified, "checksums.txt", "index"], [path.name for path in DIST.iterdir()])

    def test_the_parameters_reach_the_image_and_the_krew_manifest(self) -> None:
        manifest = (DIST / "index/plugins/gateway.yaml").read_text()
        archives = re.findall(r"uri: (\S+)/(\S+)\n +sha256: (\S+)", manifest)
        self.assertTrue(archives)
        for _, name, checksum in archives:
            self.assertIn(f"{checksum}  {name}\n", (DIST / "checksums.txt").read_text())
        if not IS_GIVEN:
            self.assertEqual(self.image, f"{REGISTRY}/{REPOSITORY}:v{VERSION}")
            self.assertEqual({url for url, _, _ in archives}, {URL})

    def test_install_yaml_names_the_image(self) -> None:
        text = (DIST / "install.yaml").read_text()
        self.assertEqual(set(re.findall(r"^ +(?:- )?image: (\S+)$", text, re.MULTILINE)), {self.image})
        self.assertIn("\nkind: Deployment\n", text)

    def test_the_chart_lints_and_names_the_image(self) -> None:
        helm = run("hack/tools.py", "get", "helm").strip()
        (chart,) = DIST.glob(f"*-{VERSION}.tgz")
        run(helm, "lint", "--strict", chart)
        text = run(helm, "template", "eg", chart, "--namespace=envoy-gateway-system")
        self.assertEqual(set(re.findall(r"^ +(?:- )?image: \"?([^\s\"]+)\"?$", text, re.MULTILINE)), {self.image})

    def test_the_index_has_an_image_for_each_agent(self) -> None:
        source = f"oci-archive:{DIST / OCI_ARCHIVE}"
        index = self.skopeo("inspect", "--raw", source)
        self.assertEqual(oci.digest(index.encode()), self.digest)
        arches = [manifest["platform"]["architecture"] for manifest in json.loads(index)["manifests"]]
        self.assertEqual(len(arches), len(list(DIST.glob("gateway-agent-*.cdx.json"))) if IS_GIVEN else 2)
        for arch in arches:
            config = self.skopeo(f"--override-arch={arch}", "inspect", "--config", source)
            self.assertEqual(json.loads(config)["architecture"], arch)

    def test_the_image_equals_the_dockerfile_and_its_agent_starts(self) -> None:
        config, layer = self.image_parts()

        build, last = (ROOT / "Dockerfile").read_text().split("\nFROM scratch\n")
        steps = [line.split(" ", 1) for line in last.splitlines()]
        expected = {
            "User": dict(steps)["USER"],
            "Env": [value for step, value in steps if step == "ENV"],
            "Entrypoint": json.loads(dict(steps)["ENTRYPOINT"]),
            "Cmd": json.loads(dict(steps)["CMD"]),
        }
        self.assertEqual({key: value for key, value in config.items() if key != "Labels"}, expected)

        written = {path: text for text, path in re.findall(r"printf '(.+)' >/root-of-image/(\S+)", build)}
        copied = {value.split()[-1].lstrip("/") for step, value in steps if step == "COPY"} - {""}
        with tarfile.open(layer) as archive:
            self.assertEqual({member.name for member in archive if member.isfile()}, {*written, *copied})
            self.assertEqual({(member.uid, member.mtime, member.mode & 0o4) for member in archive}, {(0, 0, 0o4)})
            self.assertEqual(archive.getmember("tmp").mode, 0o1777)
        root = unpacked(layer)
        for path, text in written.items():
            self.assertEqual((root / path).read_text(), text.replace("\\n", "\n"))
        self.assertIn("BEGIN CERTIFICATE", (root / "etc/ssl/certs/ca-certificates.crt").read_text())
        agent = root / config["Entrypoint"][0].lstrip("/")
        self.assertIn("--config", run(agent, *config["Cmd"], "--help"))
        if IS_GIVEN:
            self.assertTrue(oci.is_static(agent.read_bytes()))

    def test_an_sbom_lists_only_what_is_linked(self) -> None:
        def names(program: str) -> set[str]:
            document: dict[str, Any] = json.loads(
                (DIST / f"{program}-v{VERSION}-linux-{HOST_ARCH}.cdx.json").read_text()
            )
            self.assertEqual(document["metadata"]["component"]["name"], program)
            self.assertEqual([item["name"] for item in document["components"] if not item["licenses"]], [])
            return {item["name"] for item in document["components"]}

        plugin, agent = names("kubectl-gateway"), names("gateway-agent")
        self.assertLessEqual({"ring", "kube", "lua-src", "rust-std", "musl", "gateway-translate"}, plugin & agent)
        self.assertIn("tikv-jemalloc-sys", plugin & agent)
        self.assertLessEqual({"notify", "certifi"}, agent - plugin)
        self.assertLessEqual({"dialoguer"}, plugin - agent)
        # A test library, a build tool, a macro, and a crate for Windows.
        self.assertEqual({"proptest", "protox", "serde_derive", "windows-sys"} & (plugin | agent), set())


class Input(unittest.TestCase):
    """Runs with small stand-ins for the binaries."""

    def setUp(self) -> None:
        plugin = f"#!/bin/sh\necho '  image: {REGISTRY}/{REPOSITORY}:v{VERSION}'\n".encode()
        self.files = {PLUGIN: plugin, AGENT: elf(HOST_ARCH)}

    def test_the_same_input_gives_the_same_files_and_a_failure_keeps_them(self) -> None:
        out = WORK / "twice"
        sums = []
        for _ in range(2):
            result = package(directory(self.files), out)
            self.assertEqual(result.returncode, 0, result.stderr)
            sums.append((out / "checksums.txt").read_text())
        self.assertEqual(sums[0], sums[1])
        self.assertIn("binaries are missing for some platforms", package(directory(self.files), out, "--all").stderr)
        run("sha256sum", "--check", "checksums.txt", cwd=out)

    def test_wrong_input_is_refused(self) -> None:
        other_crate = elf(HOST_ARCH) + b"/registry/src/index/ring-0.1.0/src/lib.rs"
        notes = directory({"notes.txt": b""})
        cases: list[tuple[dict[str, bytes], list[str], str]] = [
            ({}, ["--repository=other"], f"build it with GATEWAY_RELEASED_IMAGE={REGISTRY}/other:v{VERSION}"),
            ({}, ["--repository=agent:v1"], "is not a lowercase path without a tag"),
            ({}, ["--registry=https://registry.example"], "is not a host"),
            ({}, [f"--out={notes}"], "is neither empty nor an earlier release"),
            ({AGENT: elf(OTHER_ARCH)}, [], f"is not a binary for linux/{HOST_ARCH}"),
            ({AGENT: elf(HOST_ARCH, oci.PT_INTERP)}, [], "is linked dynamically"),
            ({AGENT: elf(HOST_ARCH) + b"GLIBC_TUNABLES"}, [], "contains glibc"),
            ({}, ["--notices=missing.txt"], "is not a file"),
            ({AGENT: other_crate}, [], "has ring-0.1.0, which is not in Cargo.lock"),
        ]
        for files, flags, message in cases:
            with self.subTest(message):
                result = package(directory({**self.files, **files}), WORK / "refused", *flags)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(message, result.stderr)
                self.assertFalse((WORK / "refused").exists())
        self.assertTrue((notes / "notes.txt").exists())


if __name__ == "__main__":
    unittest.main()
