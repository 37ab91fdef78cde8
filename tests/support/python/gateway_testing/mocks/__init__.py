"""The servers and credentials that the samples refer to."""
