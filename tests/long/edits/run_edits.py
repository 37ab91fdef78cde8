"""Runs the test of edits under traffic. See README.md."""

import sys

from edits.cli import main

if __name__ == "__main__":
    sys.exit(main())
