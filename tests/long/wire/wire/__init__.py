"""Runs the same manifests with and without hashed names and filter slots, and compares what can be observed."""
