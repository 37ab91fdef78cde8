"""A benchmark of a Gateway API control plane in a cluster."""
