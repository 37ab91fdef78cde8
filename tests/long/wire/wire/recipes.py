"""A scene of the manual's recipes: it serves each manifest in turn, and runs the commands below it."""

import asyncio
import contextlib
import os
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import yaml

from gateway_testing import manifests
from gateway_testing.agent import LoadError
from gateway_testing.data import Json
from wire import proxy, telemetry
from wire.proxy import Side
from wire.records import Recording

ROOT = Path(__file__).resolve().parents[4]
OTHER_PAGES = ("README.md", "setup.md")
# The port that the recipes' backends open last.
LAST_BACKEND = 3106
HEADER = re.compile(r"(> )?([\w-]+): (.*)")
# What a load balancer's random first choice changes: the backend's name, and with it the length of its response.
EITHER_BACKEND = re.compile(r"\bweb(-v2)?(?= got)|(?<=content-length: )\d+")
# The logs don't say to which recipe a line belongs, so only the responses show which of these it was.
EITHER_ADDRESS = {"127.0.0.1:3101": "EITHER", "127.0.0.1:3102": "EITHER"}


@dataclass(frozen=True)
class Recipe:
    """One manifest of a page, and its commands that send requests."""

    name: str
    manifest: str
    commands: list[str]


def read() -> list[Recipe]:
    """All recipes. The plugin's own output is not compared, so one that only runs the plugin has no commands."""
    recipes = []
    for page in sorted((ROOT / "docs/recipes").glob("*.md")):
        sections = [] if page.name in OTHER_PAGES else page.read_text().split("```yaml\n")[1:]
        for number, section in enumerate(sections, 1):
            manifest, _, below = section.partition("```\n")
            commands = re.findall(r"^\$ (?!kubectl )(.*)", below, re.MULTILINE)
            recipes.append(Recipe(f"{page.stem}#{number}", manifest, commands))
    return recipes


def prepare(shared: Path) -> None:
    """Creates the setup of the recipes, so that both sides have the same certificates."""
    subprocess.run([ROOT / "examples/recipes/prepare.sh", "laptop", shared / "recipes"], check=True)
    (shared / "recipes/envoy-gateway.yaml").unlink()


def _lines(output: str) -> Json:
    """The lines that a command has printed, by their position and header name."""
    found = {}
    for number, line in enumerate(output.splitlines()):
        header = HEADER.fullmatch(line)
        found[f"{number:03}.{header[2]}" if header else f"{number:03}"] = header[3] if header else line
    return found


async def _backends_listen() -> bool:
    with contextlib.suppress(OSError):
        (await asyncio.open_connection("127.0.0.1", LAST_BACKEND))[1].close()
        return True
    return False


@dataclass(frozen=True)
class Recipes:
    """The backends respond with the request that they got, so a command's output has both."""

    name: str
    recipes: list[Recipe]

    async def play(self, side: Side, recording: Recording) -> None:
        """Records the outputs, the access logs and the metrics."""
        objects = side.folder / "objects"
        shutil.copytree(side.shared / "recipes", objects)
        setup = list(yaml.safe_load_all((objects / "gateway.yaml").read_text()))
        for item in (item for item in setup if item["kind"] == "EnvoyProxy"):
            item["spec"]["telemetry"] = {"accessLog": {"settings": telemetry.file_logs(side.folder, [])}}
        manifests.write(side.folder, "gateway", setup)
        quiet = subprocess.DEVNULL
        backends = await asyncio.create_subprocess_exec(sys.executable, "backends.py", cwd=objects, stderr=quiet)
        try:
            if not await proxy.until(_backends_listen):
                raise LoadError("the backends of the recipes did not start")
            async with proxy.running(side, recording) as envoy:
                await envoy.settle()
                await envoy.check_rewrites(hashes=True, slots=True)
                for recipe in self.recipes:
                    await self._follow(envoy, recipe)
        finally:
            backends.terminate()
            await backends.wait()
        telemetry.record_files(recording, side.folder)
        recording.records = {record.renamed(EITHER_ADDRESS) for record in recording.records}

    async def _follow(self, envoy: proxy.Proxy, recipe: Recipe) -> None:
        side = envoy.side
        objects = side.folder / "objects"
        (side.folder / "draft").write_text(recipe.manifest)
        file = (side.folder / "draft").replace(objects / "recipe.yaml")
        agent = f"--agent={side.folder}/state/sockets/api.sock"
        await proxy.output_of(side.binaries / "kubectl-gateway", "wait", "-f", file, agent)
        await envoy.settle()
        for command in recipe.commands:
            process = await asyncio.create_subprocess_shell(
                command,
                cwd=objects,
                env=os.environ | {"CURL_HOME": str(objects)},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
            output = (await process.communicate())[0].decode("latin-1")
            if "sessionPersistence" in recipe.manifest or "ConsistentHash" in recipe.manifest:
                output = EITHER_BACKEND.sub("EITHER", output)
            envoy.recording.add("response", {"command": command, **_lines(output)}, recipe.name)
        await envoy.record_metrics()
