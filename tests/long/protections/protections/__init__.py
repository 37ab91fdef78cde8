"""Checks that each protection refuses one client, and admits another."""
