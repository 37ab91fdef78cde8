"""Turns the test data of Envoy Gateway into cases that run through a command line."""
