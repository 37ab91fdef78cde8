"""Migrates a real Envoy Gateway to the agent and back, under traffic."""
