"""Runs the migration test. See README.md."""

import sys
from pathlib import Path

# This folder has the package `traffic`.
sys.path.append(str(Path(__file__).resolve().parents[2] / "support/cluster-tools"))

from migration.cli import main

if __name__ == "__main__":
    sys.exit(main())
