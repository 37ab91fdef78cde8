"""Runs the test of objects that Envoy rejects. See README.md."""

import sys

from mistakes.cli import main

if __name__ == "__main__":
    sys.exit(main())
