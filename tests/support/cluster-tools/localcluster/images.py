"""Builds container images from files and loads them into containerd."""

import hashlib
import io
import json
import os
import re
import subprocess
import tarfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from .commands import sh
from .settings import RUN


def libraries(path: str | Path) -> list[str]:
    """Shared libraries of an ELF file, as the loader resolves them."""
    out = subprocess.run(["ldd", path], capture_output=True, text=True)
    return sorted(set(re.findall(r"(/\S+) \(0x", out.stdout))) if out.returncode == 0 else []


def make_layer(files: Mapping[str, str | Path]) -> bytes:
    """A tar file with `files` and their shared libraries. `files` maps a path in the image to a path on the host."""
    layer = io.BytesIO()
    seen: set[str] = set()
    with tarfile.open(fileobj=layer, mode="w") as tar:

        def add(target: str, data: bytes, mode: int) -> None:
            target = target.lstrip("/")
            if target in seen:
                return
            seen.add(target)
            info = tarfile.TarInfo(target)
            info.mode, info.size = mode, len(data)
            tar.addfile(info, io.BytesIO(data))

        for d in ("tmp", "var/run", "etc"):
            info = tarfile.TarInfo(d)
            info.type, info.mode = tarfile.DIRTYPE, 0o1777
            tar.addfile(info)
        add("etc/passwd", b"root:x:0:0::/:/\nnonroot:x:65532:65532::/:/\n", 0o644)
        add("etc/nsswitch.conf", b"hosts: files dns\n", 0o644)
        for target, source in files.items():
            data = Path(source).read_bytes()
            add(target, data, 0o755 if data[:4] == b"\x7fELF" or os.access(source, os.X_OK) else 0o644)
            needs = libraries(source)
            if needs:
                # Without it, the loader misses libraries outside its default directories, such as those of a newer GCC.
                needs += [str(p) for p in Path("/etc").glob("ld.so.cache")]
                needs += [
                    str(p)
                    for pattern in ("libnss_files.so.2", "libnss_dns.so.2", "libresolv.so.2")
                    for p in Path("/lib/x86_64-linux-gnu").glob(pattern)
                ]
            for lib in needs:
                add(lib, Path(lib).read_bytes(), 0o755)
    return layer.getvalue()


def make_image(
    name: str, files: Mapping[str, str | Path], entrypoint: Sequence[str], env: Sequence[str] = (), user: str = "65532"
) -> Path:
    """Writes a Docker archive with one layer and returns its path."""
    blob = make_layer(files)
    digest = hashlib.sha256(blob).hexdigest()
    config = json.dumps(
        {
            "architecture": "amd64",
            "os": "linux",
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
            "config": {
                "Entrypoint": list(entrypoint),
                "Env": ["PATH=/usr/local/bin:/usr/bin:/bin:/", *env],
                "User": user,
            },
        }
    ).encode()
    archive = RUN / f"{hashlib.sha256(name.encode()).hexdigest()[:12]}.tar"
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(archive, "w") as tar:
        for path, data in (
            (f"{digest}/layer.tar", blob),
            ("config.json", config),
            (
                "manifest.json",
                json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": [f"{digest}/layer.tar"]}]).encode(),
            ),
        ):
            info = tarfile.TarInfo(path)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    return archive


def load(archive: str | Path) -> None:
    sh("ctr", "-a", RUN / "containerd.sock", "-n", "k8s.io", "images", "import", archive, stdout=subprocess.DEVNULL)


def pause_image() -> Path:
    source = RUN / "pause.c"
    source.write_text(
        "#include <unistd.h>\n#include <signal.h>\n#include <stdlib.h>\n#include <sys/wait.h>\n"
        "static void stop(int s){exit(0);}\n"
        "static void reap(int s){while(waitpid(-1,0,WNOHANG)>0);}\n"
        "int main(void){signal(SIGINT,stop);signal(SIGTERM,stop);signal(SIGCHLD,reap);for(;;)pause();}\n"
    )
    sh("cc", "-static", "-Os", "-o", RUN / "pause", source)
    return make_image("registry.k8s.io/pause:3.10", {"/pause": RUN / "pause"}, ["/pause"], user="65535")
