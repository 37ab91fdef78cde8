"""The protocols that the clients and the mock servers speak."""
