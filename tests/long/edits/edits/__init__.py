"""Checks that each request is handled wholly by one version of the configuration."""
