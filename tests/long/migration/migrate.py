"""Runs the migration test. See README.md."""

import sys

from migration.cli import main

if __name__ == "__main__":
    sys.exit(main())
