"""The protocols that the probes and the mock servers speak."""
