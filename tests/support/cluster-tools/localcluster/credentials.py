"""Writes the cluster's certificates, tokens and kubeconfigs."""

import base64
import json
import os
import subprocess

from .commands import sh
from .settings import DIR, FAMILIES, NODE, NODE_IN_URL, PKI


def openssl(*args: str) -> None:
    sh("openssl", *args, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd=PKI)


def write_certificates() -> None:
    PKI.mkdir(parents=True, exist_ok=True)
    openssl(
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-days",
        "3650",
        "-subj",
        "/CN=gateway-test-ca",
        # Python trusts no CA without it.
        "-addext",
        "keyUsage=critical,keyCertSign",
        "-keyout",
        "ca.key",
        "-out",
        "ca.crt",
    )
    openssl(
        "req", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kube-apiserver", "-keyout", "api.key", "-out", "api.csr"
    )
    (PKI / "api.ext").write_text(
        f"subjectAltName=IP:127.0.0.1,IP:{FAMILIES[0].api_service},IP:{NODE},DNS:localhost,DNS:kubernetes,"
        "DNS:kubernetes.default,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local\n"
    )
    openssl(
        "x509",
        "-req",
        "-in",
        "api.csr",
        "-CA",
        "ca.crt",
        "-CAkey",
        "ca.key",
        "-CAcreateserial",
        "-days",
        "3650",
        "-extfile",
        "api.ext",
        "-out",
        "api.crt",
    )
    openssl("genrsa", "-out", "sa.key", "2048")
    openssl("rsa", "-in", "sa.key", "-pubout", "-out", "sa.pub")


def write_kubeconfigs() -> None:
    rows = []
    for user, name, group in (
        ("admin", "admin", "system:masters"),
        ("kubelet", "system:node:node", "system:nodes"),
        ("controller-manager", "system:kube-controller-manager", "system:masters"),
        ("scheduler", "system:kube-scheduler", ""),
        ("proxy", "system:kube-proxy", "system:node-proxier"),
        ("dns", "coredns", "system:masters"),
    ):
        token = base64.urlsafe_b64encode(os.urandom(24)).decode()
        rows.append(f'{token},{name},{user},"{group}"')
        (DIR / f"{user}.kubeconfig").write_text(
            json.dumps(
                {
                    "apiVersion": "v1",
                    "kind": "Config",
                    "current-context": "gateway-test",
                    "clusters": [
                        {
                            "name": "gateway-test",
                            "cluster": {
                                "server": f"https://{NODE_IN_URL}:6443",
                                "certificate-authority-data": base64.b64encode((PKI / "ca.crt").read_bytes()).decode(),
                            },
                        }
                    ],
                    "contexts": [{"name": "gateway-test", "context": {"cluster": "gateway-test", "user": user}}],
                    "users": [{"name": user, "user": {"token": token}}],
                }
            )
        )
        (DIR / f"{user}.kubeconfig").chmod(0o600)
    (DIR / "tokens.csv").write_text("\n".join(rows) + "\n")
    (DIR / "tokens.csv").chmod(0o600)
