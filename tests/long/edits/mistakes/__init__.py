"""Checks that an object that Envoy rejects closes its own rules, and changes the outcome of no other request."""
