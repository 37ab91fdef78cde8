"""The test of feature pairs. See README.md."""
