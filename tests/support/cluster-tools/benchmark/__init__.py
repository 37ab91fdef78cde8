"""A benchmark of a Gateway API control plane in a cluster."""

import sys
from pathlib import Path

# It runs with the system's Python, and uses only the modules of `gateway_testing` that need no other package.
sys.path.append(str(Path(__file__).resolve().parents[2] / "python"))
