"""Counted traffic for the benchmark and the migration test. Each chooses its requests and decides what a failure is."""
