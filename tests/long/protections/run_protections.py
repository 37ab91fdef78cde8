"""Runs the test of protections. See README.md."""

import sys

from protections.cli import main

if __name__ == "__main__":
    sys.exit(main())
