"""Reads and compares what a crate exports, across the crates of its workspace."""
