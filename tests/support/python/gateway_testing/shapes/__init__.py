"""Generates objects of any number, in each way that they refer to each other. See tests/long/shapes/README.md.

It uses only the standard library, because the Rust tests and the cluster benchmark run it with the system's Python.
"""
