"""Runs Prometheus with the agent's alert rules."""

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator
from pathlib import Path

from gateway_testing.data import Json
from gateway_testing.net.connection import Connection
from gateway_testing.net.message import request

RULES = Path(__file__).resolve().parents[4] / "agent/monitoring/alerts.yaml"
PORT = 20090
ADDRESS = f"127.0.0.1:{PORT}"
METRICS_ADDRESS = "127.0.0.1:20091"


@contextlib.asynccontextmanager
async def running(binary: Path, folder: Path) -> AsyncIterator[None]:
    configuration = {
        "global": {"scrape_interval": "15s", "evaluation_interval": "15s"},
        "rule_files": [str(RULES)],
        "scrape_configs": [{"job_name": "agent", "static_configs": [{"targets": [METRICS_ADDRESS]}]}],
    }
    (folder / "prometheus.yml").write_text(json.dumps(configuration))
    flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=prometheus", f"--web.listen-address={ADDRESS}"]
    with (folder / "prometheus.log").open("w") as log:
        process = await asyncio.create_subprocess_exec(binary, *flags, cwd=folder, stderr=log)
    try:
        while True:
            await asyncio.sleep(1)
            if process.returncode is not None:
                raise RuntimeError(f"Prometheus did not start: see {log.name}")
            with contextlib.suppress(ConnectionError, EOFError, json.JSONDecodeError):
                await firing_alerts()
                break
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        await process.wait()


async def firing_alerts() -> list[Json]:
    with contextlib.closing(Connection("127.0.0.1", PORT, 60)) as connection:
        reply = await connection.exchange(request(ADDRESS, "/api/v1/alerts"))
    alerts = json.loads(reply.body)["data"]["alerts"]
    return [alert for alert in alerts if alert["state"] == "firing"]
