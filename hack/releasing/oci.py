"""Writes the agent image as an OCI archive, without a container engine.

The files and the configuration are those of the last stage of the Dockerfile. The archive has no timestamps.
"""

import gzip
import hashlib
import io
import json
import struct
import tarfile
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

import certifi

from platforms import ROOT

AGENT = "/usr/local/bin/gateway-agent"
CONFIG = {"User": "65532:65532", "Env": ["PATH=/usr/local/bin"], "Entrypoint": [AGENT], "Cmd": ["server"]}
MEDIA = "application/vnd.oci.image."
# The ELF machine numbers of the architectures.
MACHINES = {"amd64": 62, "arm64": 183}
PT_INTERP = 3

# The content and the mode of each path. A directory has no content.
Files = Mapping[str, tuple[bytes | None, int]]


def is_for(binary: bytes, arch: str) -> bool:
    """Whether this is a 64-bit ELF file for the architecture."""
    return len(binary) >= 64 and binary[:6] == b"\x7fELF\x02\x01" and binary[18:20] == struct.pack("<H", MACHINES[arch])


def is_static(binary: bytes) -> bool:
    """Whether an ELF file runs without a dynamic loader. The image has none."""
    start, size, count = struct.unpack_from("<Q14xHH", binary, 32)
    kinds = (binary[at : at + 4] for at in (start + index * size for index in range(count)))
    return struct.pack("<I", PT_INTERP) not in kinds


def tar(files: Files) -> bytes:
    """A tar file with the files and their parent directories, owned by root."""
    parents = {str(parent): (None, 0o755) for path in files for parent in PurePosixPath(path).parents[:-1]}
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for path, (content, mode) in sorted({**parents, **files}.items()):
            info = tarfile.TarInfo(path.lstrip("/"))
            info.type = tarfile.DIRTYPE if content is None else tarfile.REGTYPE
            info.mode, info.size = mode, len(content or b"")
            archive.addfile(info, io.BytesIO(content or b""))
    return result.getvalue()


def layer(agent: bytes, notices: bytes) -> bytes:
    """The root file system of the image."""
    return tar(
        {
            "/LICENSE": ((ROOT / "LICENSE").read_bytes(), 0o644),
            "/THIRD-PARTY-NOTICES": (notices, 0o644),
            "/etc/passwd": (b"root:x:0:0::/:/\nnonroot:x:65532:65532::/:/\n", 0o644),
            # Not the bundle of the build machine, which can contain private CAs.
            "/etc/ssl/certs/ca-certificates.crt": (Path(certifi.where()).read_bytes(), 0o644),
            "/tmp": (None, 0o1777),
            AGENT: (agent, 0o755),
        }
    )


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def write(path: Path, image: str, homepage: str, agents: Mapping[str, bytes], notices: bytes) -> str:
    """Writes one image for each architecture in `agents`, and their index. Returns the digest of the index."""
    blobs: dict[str, bytes] = {}

    def blob(kind: str, content: bytes) -> dict[str, object]:
        name = digest(content)
        blobs["blobs/" + name.replace(":", "/")] = content
        return {"mediaType": MEDIA + kind, "digest": name, "size": len(content)}

    def document(kind: str, **fields: object) -> bytes:
        return json.dumps({"schemaVersion": 2, "mediaType": MEDIA + kind, **fields}).encode()

    tag = image.rpartition(":")[2]
    about = {"source": homepage, "version": tag, "licenses": "Apache-2.0"}
    labels = {f"org.opencontainers.image.{key}": value for key, value in about.items()}
    manifests = []
    for arch, agent in sorted(agents.items()):
        files = layer(agent, notices)
        platform = {"architecture": arch, "os": "linux"}
        rootfs = {"type": "layers", "diff_ids": [digest(files)]}
        config = {**platform, "config": {**CONFIG, "Labels": labels}, "rootfs": rootfs}
        manifest = document(
            "manifest.v1+json",
            config=blob("config.v1+json", json.dumps(config).encode()),
            layers=[blob("layer.v1.tar+gzip", gzip.compress(files, compresslevel=9, mtime=0))],
        )
        manifests.append({**blob("manifest.v1+json", manifest), "platform": platform})

    index = document("index.v1+json", manifests=manifests, annotations=labels)
    names = {"io.containerd.image.name": image, "org.opencontainers.image.ref.name": tag}
    top = document("index.v1+json", manifests=[{**blob("index.v1+json", index), "annotations": names}])
    layout = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}', "index.json": top, **blobs}
    path.write_bytes(tar({name: (content, 0o644) for name, content in layout.items()}))
    return digest(index)
