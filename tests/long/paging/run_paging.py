"""Compares alerts, `status`, deploy gates and counts with what clients got. See README.md."""

import sys

from paging.cli import main

if __name__ == "__main__":
    sys.exit(main())
