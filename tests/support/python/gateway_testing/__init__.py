"""The launcher, the client and the mocks of the Python tests. See README.md."""
