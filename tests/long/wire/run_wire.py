"""Compares the default wire with the translated configuration. See README.md."""

import sys

from wire.cli import main

if __name__ == "__main__":
    sys.exit(main())
