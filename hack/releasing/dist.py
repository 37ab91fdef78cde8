"""Builds all files of a release. Run it with `make release`; see docs/contributing/releasing.md.

hack/release.py makes the plugin archives and the krew manifests. This script adds the agent image, the Helm chart,
install.yaml, the notices, the SBOMs and the checksums. It replaces the output directory only if every step succeeds.
"""

import argparse
import gzip
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

import notices
import oci
import sbom
import symbols
from platforms import HOST_ARCH, HOST_SYSTEM, ROOT, TARGETS, VERSION

# The variable that sets the default image of the binaries when they are compiled.
IMAGE_VARIABLE = "GATEWAY_RELEASED_IMAGE"
HOW_TO_BUILD = "build it with hack/releasing/build-linux.sh"


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--registry", default="ghcr.io", help="registry of the image [default: %(default)s]")
    add("--repository", default="gateway-agent/gateway-agent", help="repository of the image [default: %(default)s]")
    add("--homepage", default="https://github.com/gateway-agent/gateway-agent", help="[default: %(default)s]")
    add("--url", help="base URL of the archives [default: HOMEPAGE/releases/download/vVERSION]")
    add("--binaries", type=Path, metavar="DIR", help="prebuilt kubectl-gateway-OS-ARCH and gateway-agent-linux-ARCH")
    add("--no-build", action="store_true", help="compile nothing, and package only --binaries")
    add("--all", action="store_true", help="fail if the plugin is missing for a platform")
    add("--dynamic-agent", action="store_true", help="for tests: accept an agent that cannot start in the image")
    add("--notices", type=Path, metavar="FILE", help="third-party notices to ship [default: generated]")
    add("--out", type=Path, default=ROOT / "dist", metavar="DIR", help="[default: dist]")
    asked = parser.parse_args()

    if not re.fullmatch(r"(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+|[a-z0-9-]+(?=:))(:\d+)?", asked.registry):
        parser.error(f"--registry {asked.registry} is not a host with an optional port, such as registry.example.com")
    if not re.fullmatch(r"[a-z0-9]+(([./]|__?|-+)[a-z0-9]+)*", asked.repository):
        parser.error(f"--repository {asked.repository} is not a lowercase path without a tag, such as team/agent")
    for flag, url in (("--homepage", asked.homepage), ("--url", asked.url)):
        if url is not None and not re.fullmatch(r"https?://\S+", url):
            parser.error(f"{flag} {url} is not an HTTP or HTTPS URL")
    if asked.binaries and not asked.binaries.is_dir():
        parser.error(f"--binaries {asked.binaries} is not a directory")
    if asked.notices and not asked.notices.is_file():
        parser.error(f"--notices {asked.notices} is not a file")
    asked.out = asked.out.resolve()
    if asked.binaries and asked.binaries.resolve().is_relative_to(asked.out):
        parser.error(f"--binaries is inside {asked.out}, which is replaced; move the binaries")
    is_empty = not asked.out.exists() or (asked.out.is_dir() and not any(asked.out.iterdir()))
    if not is_empty and not (asked.out / "index/plugins/gateway.yaml").is_file():
        parser.error(f"--out {asked.out} is neither empty nor an earlier release; remove it or choose another")
    return asked


def unpack(path: Path) -> dict[str, bytes]:
    """The files in a tar archive."""
    with tarfile.open(path) as archive:
        return {member.name: file.read() for member in archive if (file := archive.extractfile(member))}


def chart(repository: str, work: Path) -> tuple[str, bytes]:
    """The file name and the content of the packaged chart, without the timestamps that Helm writes."""
    directory = work / "chart"
    directory.mkdir()
    script = ROOT / "hack/package-chart.sh"
    subprocess.run([script, directory, VERSION, repository], check=True, stdout=subprocess.DEVNULL)
    (path,) = directory.glob("*.tgz")
    files = {name: (content, 0o644) for name, content in unpack(path).items()}
    return path.name, gzip.compress(oci.tar(files), mtime=0)


def gather_binaries(asked: argparse.Namespace, work: Path) -> Path:
    """A directory with the binaries of --binaries, and those that they lack for this Linux machine."""
    directory = work / "binaries"
    directory.mkdir()
    for path in asked.binaries.iterdir() if asked.binaries else []:
        (directory / path.name).symlink_to(path.resolve())
    needed = {"gateway-agent": "gateway-agent-linux-*", "kubectl-gateway": f"kubectl-gateway-linux-{HOST_ARCH}"}
    missing = [package for package, pattern in needed.items() if not any(directory.glob(pattern))]
    if missing and HOST_SYSTEM == "linux" and not asked.no_build:
        subprocess.run([ROOT / "hack/releasing/build-linux.sh", HOST_ARCH, directory, *missing], check=True)
    return directory


def plugins(
    asked: argparse.Namespace, binaries: Path, notices_file: Path, image: str, out: Path
) -> dict[tuple[str, str], bytes]:
    """Writes the archives and the krew manifests. Returns the binary in each archive, by OS and architecture."""
    command = [sys.executable, str(ROOT / "hack/release.py"), f"--out={out}"]
    command += [f"--homepage={asked.homepage.rstrip('/')}"]
    command += [f"--url={asked.url.rstrip('/')}"] if asked.url else []
    command += [f"--binaries={binaries}", f"--notices={notices_file}"]
    command += ["--all"] if asked.all else []
    command += ["--no-build"] if asked.no_build else []
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    found = {}
    for path in sorted([*out.glob("kubectl-gateway-*.tar.gz"), *out.glob("kubectl-gateway-*.zip")]):
        system, arch = path.name.removesuffix(".zip").removesuffix(".tar.gz").split("-")[-2:]
        if system == "windows":
            binary = zipfile.Path(path, "kubectl-gateway.exe").read_bytes()
        else:
            binary = unpack(path)["kubectl-gateway"]
        if image.encode() not in binary:
            raise SystemExit(
                f"error: the default image of the plugin for {system}/{arch} is not {image}; "
                f"build it with {IMAGE_VARIABLE}={image}"
            )
        found[system, arch] = binary
    return found


def agents(asked: argparse.Namespace, binaries: Path) -> dict[str, Path]:
    """The agent for each architecture."""
    paths = {arch: binaries / f"gateway-agent-linux-{arch}" for arch in oci.MACHINES}
    paths = {arch: path for arch, path in paths.items() if path.is_file()}
    if not paths:
        raise SystemExit(f"error: --binaries has no gateway-agent-linux-ARCH; {HOW_TO_BUILD}")
    for arch, path in paths.items():
        binary = path.read_bytes()
        if not oci.is_for(binary, arch):
            raise SystemExit(f"error: {path.name} is not a binary for linux/{arch}")
        if not oci.is_static(binary) and not asked.dynamic_agent:
            raise SystemExit(f"error: {path.name} is linked dynamically and cannot start in the image; {HOW_TO_BUILD}")
        if b"GNU C Library" in binary or b"GLIBC_TUNABLES" in binary:
            raise SystemExit(f"error: {path.name} contains glibc, which the notices do not cover; {HOW_TO_BUILD}")
    return paths


def install_manifest(plugin: bytes | None, image: str, work: Path) -> bytes:
    """The objects that the released plugin installs by default."""
    if plugin is None:
        raise SystemExit(f"error: install.yaml needs the plugin for this machine, {HOST_SYSTEM}/{HOST_ARCH}")
    program = work / "kubectl-gateway"
    program.write_bytes(plugin)
    program.chmod(0o755)
    result = subprocess.run([program, "install", "-o", "yaml"], capture_output=True)
    if result.returncode or f" image: {image}\n".encode() not in result.stdout:
        raise SystemExit(f"error: `install -o yaml` did not print the image {image}\n{result.stderr.decode()}")
    return result.stdout


def build(asked: argparse.Namespace, work: Path) -> Path:
    """Writes the release into a directory below `work`, and returns that directory."""
    repository = f"{asked.registry}/{asked.repository}"
    image = f"{repository}:v{VERSION}"
    os.environ[IMAGE_VARIABLE] = image
    out = work / "out"

    # The chart and the notices are first, so that a missing tool is reported before the long build.
    chart_name, chart_archive = chart(repository, work)
    texts = {name: asked.notices.read_bytes() if asked.notices else notices.generate(name) for name in notices.PACKAGES}
    (work / notices.FILE_NAME).write_bytes(texts["kubectl-gateway"])
    binaries = gather_binaries(asked, work)
    agent_paths = agents(asked, binaries)
    plugin_binaries = plugins(asked, binaries, work / notices.FILE_NAME, image, out)
    agent_binaries = {
        arch: symbols.strip(path, f"gateway-agent-v{VERSION}-linux-{arch}", out) for arch, path in agent_paths.items()
    }
    (out / chart_name).write_bytes(chart_archive)
    (out / "install.yaml").write_bytes(install_manifest(plugin_binaries.get((HOST_SYSTEM, HOST_ARCH)), image, work))
    archive = out / f"gateway-agent-v{VERSION}.oci.tar"
    digest = oci.write(archive, image, asked.homepage, agent_binaries, texts["gateway-agent"])
    (out / "image.txt").write_text(f"{image}@{digest}\n")

    for (system, arch), binary in plugin_binaries.items():
        path = out / f"kubectl-gateway-v{VERSION}-{system}-{arch}.cdx.json"
        sbom.write(path, "kubectl-gateway", TARGETS[system, arch], binary)
    for arch, binary in agent_binaries.items():
        path = out / f"gateway-agent-v{VERSION}-linux-{arch}.cdx.json"
        sbom.write(path, "gateway-agent", TARGETS["linux", arch], binary, [sbom.ca_certificates()])

    # A release page has no directories, so the manifests of the krew index are also files of their own.
    for manifest in out.glob("index/plugins/*.yaml"):
        shutil.copy(manifest, out / f"krew-{manifest.name}")
    files = sorted(path for path in out.iterdir() if path.is_file() and path.name != "checksums.txt")
    sums = (f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in files)
    (out / "checksums.txt").write_text("".join(sums))
    return out


def main() -> None:
    asked = arguments()
    try:
        with tempfile.TemporaryDirectory() as work:
            out = build(asked, Path(work))
            if asked.out.exists():
                shutil.rmtree(asked.out)
            shutil.copytree(out, asked.out)
    except subprocess.CalledProcessError as error:
        raise SystemExit(f"error: this command failed: {' '.join(map(str, error.cmd))}") from None
    except OSError as error:
        raise SystemExit(f"error: {error}") from None
    for path in sorted(path for path in asked.out.iterdir() if path.is_file()):
        print(f"{path.stat().st_size / 1e6:6.1f} MB  {os.path.relpath(path)}")


if __name__ == "__main__":
    main()
