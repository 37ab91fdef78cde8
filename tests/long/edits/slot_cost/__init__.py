"""Measures what filter slots cost Envoy for each request."""
