"""An installation with ordinary traffic, outages and gated changes."""
