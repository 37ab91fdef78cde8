"""Gets the tools of the tests and checks, and runs the tests with them."""
