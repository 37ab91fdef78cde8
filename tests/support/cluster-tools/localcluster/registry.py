"""The hardened cluster's image registry, which requires a password."""

import json
import subprocess
from pathlib import Path

from .commands import inside, sh
from .lifecycle import wait_for
from .processes import start
from .settings import GET_TOOL, RUN

# In the cluster's network namespace. containerd needs no TLS for a loopback address.
REGISTRY = "127.0.0.1:5000"
LOGIN = "shop:hush"
HTPASSWD = "shop:$2b$04$6dWA9jz9mNejW1n.gezq4umHKhmfrdbdKlrTsqbiDbIQW418IWETm"


def tool_path(name: str) -> str:
    return subprocess.check_output([GET_TOOL, "get", name], text=True).strip()


def start_registry() -> None:
    root = RUN / "registry"
    root.mkdir()
    (root / "users").write_text(HTPASSWD)
    config = {
        "version": "0.1",
        "http": {"addr": REGISTRY},
        "storage": {"filesystem": {"rootdirectory": str(root)}},
        "auth": {"htpasswd": {"realm": "test", "path": str(root / "users")}},
    }
    (root / "config.yaml").write_text(json.dumps(config))
    start("registry", tool_path("docker-registry"), "serve", root / "config.yaml")
    wait_for("the registry", lambda: bool(subprocess.check_output(inside("ss", "-Htln", "src", REGISTRY))))


def push(archive: Path, name: str) -> None:
    flags = ["--quiet", "--dest-tls-verify=false", f"--dest-creds={LOGIN}", "--dest-compress-level=1"]
    sh(
        *inside(
            tool_path("skopeo"), "--insecure-policy", "copy", *flags, f"docker-archive:{archive}", f"docker://{name}"
        )
    )
