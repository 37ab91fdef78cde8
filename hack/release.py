#!/usr/bin/env python3
"""Builds a release of the plugin: one archive for each platform, checksums, and the krew manifests and index.

    hack/release.py [--binaries DIR] [--out DIR] [--url URL] [--homepage URL] [--all] [--no-build] [--notices FILE]

--binaries is a directory of prebuilt binaries, named kubectl-gateway-OS-ARCH (.exe on Windows). Any other platform
is built if its Rust target and C compiler are installed. Linux binaries come from hack/releasing/build-linux.sh.
--all fails if a platform is missing. Without it, the platform is skipped with a message.
--no-build compiles nothing: a platform that is not in --binaries is missing.
--notices is a file with the third-party notices, which goes into each archive. `make release` generates it.

The binaries are stripped, and their symbols are written beside the archives. The same input gives the same archives, byte for byte.
"""
import argparse, gzip, hashlib, io, os, shutil, subprocess, sys, tarfile, zipfile
from pathlib import Path

from releasing import symbols
from releasing.platforms import HOST_ARCH, HOST_SYSTEM, PLATFORMS, ROOT, VERSION

HOME = "https://github.com/gateway-agent/gateway-agent"
# The linker that a Rust target needs on another machine. Linux binaries are linked with Zig.
LINKERS = {
    "x86_64-apple-darwin": "x86_64-apple-darwin-clang",
    "aarch64-apple-darwin": "aarch64-apple-darwin-clang",
    "x86_64-pc-windows-gnu": "x86_64-w64-mingw32-gcc",
    "aarch64-pc-windows-gnullvm": "aarch64-w64-mingw32-clang",
}
# The plugin's name, what people type, and the name its program has: `gateway` for our own index, the other one for an
# index where `gateway` is taken.
NAMES = [("gateway", "gateway", "kubectl-gateway"), ("envoy-gateway", "envoy-gateway", "kubectl-envoy_gateway")]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binaries", type=Path)
    parser.add_argument("--out", type=Path, default=ROOT / "dist")
    parser.add_argument("--url", help="base URL of the archives [default: the release page of this version]")
    parser.add_argument("--homepage", default=HOME)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--no-build", action="store_true")
    parser.add_argument("--notices", type=Path)
    asked = parser.parse_args()
    documents = {"LICENSE": ROOT / "LICENSE", **({"THIRD-PARTY-NOTICES": asked.notices} if asked.notices else {})}

    version = f"v{VERSION}"
    url = asked.url or f"{asked.homepage}/releases/download/{version}"
    shutil.rmtree(asked.out, ignore_errors=True)
    asked.out.mkdir(parents=True)
    released, missing = [], []
    for target in PLATFORMS:
        program, why_not = find(target, asked.binaries, asked.no_build)
        if why_not:
            missing.append(f"{target[0]}/{target[1]}: {why_not}")
            continue
        archive = pack(target, version, program, documents, asked.out)
        released.append((target, archive, hashlib.sha256(archive.read_bytes()).hexdigest()))
        print(f"{archive.name}  {archive.stat().st_size / 1e6:.1f} MB")
    for reason in missing:
        print(f"skipped {reason}", file=sys.stderr)
    if not released or (missing and asked.all):
        sys.exit("error: binaries are missing for some platforms; build them elsewhere and pass their directory with --binaries")

    sums = "".join(f"{digest}  {archive.name}\n" for _, archive, digest in released)
    (asked.out / "checksums.txt").write_text(sums)
    plugins = asked.out / "index/plugins"
    plugins.mkdir(parents=True)
    for name, command, program in NAMES:
        (plugins / f"{name}.yaml").write_text(manifest(name, command, program, version, url, asked.homepage, released, documents))
    print(f"{asked.out}: {len(released)} archives, checksums.txt, index/plugins")


def find(target, binaries, no_build):
    """The program for a platform, or why there is none."""
    system, arch, triple = target
    name = f"kubectl-gateway-{system}-{arch}{'.exe' if system == 'windows' else ''}"
    if binaries and (binaries / name).is_file():
        return binaries / name, None
    if no_build:
        return None, f"{name} is not in --binaries"
    own = (system, arch) == (HOST_SYSTEM, HOST_ARCH)
    installed = subprocess.run(["rustc", "--print", "target-libdir", "--target", triple], capture_output=True, text=True)
    if not own and (installed.returncode or not Path(installed.stdout.strip()).is_dir()):
        return None, f"{name} is not in --binaries, and Rust's target {triple} isn't installed"
    directory = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "static"
    if system == "linux":
        subprocess.run([ROOT / "hack/releasing/build-linux.sh", arch, directory, "kubectl-gateway"], check=True)
        return directory / name, None
    environment = dict(os.environ)
    if not own:
        linker = LINKERS[triple]
        if not shutil.which(linker):
            return None, f"{name} is not in --binaries, and the linker {linker} isn't installed"
        environment[f"CARGO_TARGET_{triple.upper().replace('-', '_')}_LINKER"] = linker
        environment[f"CC_{triple.replace('-', '_')}"] = linker
    subprocess.run(["cargo", "build", "--locked", "--release", "-p", "kubectl-gateway", "--target", triple,
                    "--target-dir", directory], cwd=ROOT, env=environment, check=True)
    return directory / triple / "release" / ("kubectl-gateway" + (".exe" if system == "windows" else "")), None


def pack(target, version, program, documents, out):
    """One archive: .zip for windows, .tar.gz for others. Times and owners are left out."""
    system, arch, _ = target
    suffix = ".exe" if system == "windows" else ""
    base = f"kubectl-gateway-{version}-{system}-{arch}"
    files = [(name, path.read_bytes(), 0o644) for name, path in documents.items()]
    files.append((f"kubectl-gateway{suffix}", symbols.strip(program, base, out), 0o755))
    if system == "windows":
        path = out / f"{base}.zip"
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=9) as archive:
            for name, data, mode in files:
                info = zipfile.ZipInfo(name, (1980, 1, 1, 0, 0, 0))
                info.external_attr, info.compress_type = mode << 16, zipfile.ZIP_DEFLATED
                archive.writestr(info, data)
        return path
    return tar(out / f"{base}.tar.gz", files)


def tar(path, files):
    """An archive, and its path."""
    with open(path, "wb") as raw, gzip.GzipFile(filename="", mode="wb", fileobj=raw, compresslevel=9, mtime=0) as packed:
        with tarfile.open(fileobj=packed, mode="w") as archive:
            for name, data, mode in files:
                info = tarfile.TarInfo(name)
                info.size, info.mode = len(data), mode
                archive.addfile(info, io.BytesIO(data))
    return path


def manifest(name, command, program, version, url, homepage, released, documents):
    entries = []
    for (system, arch, _), archive, digest in released:
        suffix = ".exe" if system == "windows" else ""
        entries.append(f"""\
    - selector:
        matchLabels:
          os: {system}
          arch: {arch}
      uri: {url}/{archive.name}
      sha256: {digest}
      bin: {program}{suffix}
      files:
        - from: kubectl-gateway{suffix}
          to: {program}{suffix}""" + "".join(f"\n        - from: {document}\n          to: ." for document in documents))
    text = (ROOT / "krew/plugin.yaml.in").read_text()
    text = text.split("\n", 1)[1]  # the comment is for its authors
    for key, value in {"name": name, "command": command, "version": version, "homepage": homepage, "platforms": "\n".join(entries)}.items():
        text = text.replace(f"@{key}@", value)
    return text


main()
