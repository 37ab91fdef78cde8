"""Writes the golden cases from a checkout of Envoy Gateway into OUT/cases, and its CRDs into OUT/reference."""

import argparse
import re
import shutil
import sys
from pathlib import Path

from ..cases import find_cases
from ..documents import GoldenError
from .translate_case import import_translate_cases
from .xds_case import import_xds_cases

VERSION = "v1.9.0"
GATEWAY_API_VERSION = "v1.6.1"
TRANSLATE_DATA = "internal/gatewayapi/testdata"
XDS_DATA = "internal/xds/translator/testdata"
CRDS = "charts/gateway-helm/charts/crds/crds"
# Marks a folder whose content the next import may replace.
MARKER = ".imported"
HOW_TO_GET = f"get it with `git clone --depth 1 --branch {VERSION} https://github.com/envoyproxy/gateway`"


def check_checkout(checkout: Path) -> None:
    version_file = checkout / "VERSION"
    if not version_file.is_file():
        raise GoldenError(f"{checkout} is not a checkout of Envoy Gateway, because it has no VERSION; {HOW_TO_GET}")
    version = version_file.read_text(encoding="utf-8", errors="replace").strip()
    if version != VERSION:
        raise GoldenError(f"{version_file} says {version!r}, but the cases need Envoy Gateway {VERSION}; {HOW_TO_GET}")
    for folder in (TRANSLATE_DATA, f"{XDS_DATA}/in/xds-ir", f"{XDS_DATA}/out/xds-ir", f"{CRDS}/generated"):
        if not any((checkout / folder).glob("*.yaml")):
            raise GoldenError(f"{checkout} is incomplete, because {folder} has no YAML files; {HOW_TO_GET}")


def empty_folder(out: Path) -> None:
    if (out / MARKER).exists():
        shutil.rmtree(out)
    out.mkdir(parents=True, exist_ok=True)
    if any(out.iterdir()):
        raise GoldenError(f"{out} has files that are not from an import; name an empty folder")
    (out / MARKER).touch()


def import_crds(crds: Path, out: Path) -> None:
    """One file for each CRD, named as in the releases."""
    shutil.copytree(crds / "generated", out / f"envoy-gateway-{VERSION}")
    folder = out / f"gateway-api-{GATEWAY_API_VERSION}/experimental"
    folder.mkdir(parents=True)
    for document in (crds / "gatewayapi-crds.yaml").read_text(encoding="utf-8").split("\n---\n"):
        name = re.search(r"^  name: (\w+)\.([\w.-]+)$", document, re.MULTILINE)
        if name:
            plural, group = name.groups()
            (folder / f"{group}_{plural}.yaml").write_text(document + "\n", encoding="utf-8")


def import_all(checkout: Path, out: Path) -> None:
    check_checkout(checkout)
    empty_folder(out)
    cases = out / "cases"
    import_translate_cases(checkout / TRANSLATE_DATA, cases / "translate")
    import_xds_cases(checkout / XDS_DATA, cases / "xds")
    import_crds(checkout / CRDS, out / "reference/crds")
    print(f"{len(find_cases(cases))} cases of Envoy Gateway {VERSION} are in {cases}")


def main(words: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkout", type=Path, metavar="CHECKOUT")
    parser.add_argument("out", type=Path, metavar="OUT")
    arguments = parser.parse_args(words)
    try:
        import_all(arguments.checkout, arguments.out)
    except (GoldenError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return 0
