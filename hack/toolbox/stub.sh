#!/bin/sh
# Replaces a tool that the running test is not listed for. See access.py.
echo "error: this test runs ${0##*/}. Add it to that tool's tests in hack/toolbox/table.py." >&2
echo "${0##*/}" >>"${0%/bin/*}/unlisted"
exit 127
