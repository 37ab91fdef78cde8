"""Compares the output of `convert` with recorded responses of ingress-nginx. See README.md."""

import sys

from comparison.cli import main

if __name__ == "__main__":
    sys.exit(main())
