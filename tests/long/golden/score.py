"""Compares the output of `kubectl-gateway translate` with the golden cases. See README.md."""

import sys

from golden.scoring import main

if __name__ == "__main__":
    sys.exit(main())
