"""A one-node Kubernetes cluster in its own network namespace."""
