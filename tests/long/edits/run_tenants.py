"""Runs the test that compares an agent with a fresh one. See tenants/README.md."""

import sys

from tenants.cli import main

if __name__ == "__main__":
    sys.exit(main())
