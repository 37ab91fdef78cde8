"""Runs one side of one scene. run_wire.py starts it in a network namespace, with the side's folder."""

import sys
from pathlib import Path

from wire.side import main

if __name__ == "__main__":
    main(Path(sys.argv[1]))
