"""Runs the test of feature pairs. See README.md."""

import sys

from pairs.cli import main

if __name__ == "__main__":
    sys.exit(main())
