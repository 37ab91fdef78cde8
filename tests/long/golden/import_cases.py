"""Makes golden cases from a checkout of Envoy Gateway. See README.md."""

import sys

from golden.importing.checkout import main

if __name__ == "__main__":
    sys.exit(main())
