"""Runs the benchmark of filter slots. See README.md."""

import sys

from slot_cost.cli import main

if __name__ == "__main__":
    sys.exit(main())
