"""The comparison of `convert` with ingress-nginx."""
