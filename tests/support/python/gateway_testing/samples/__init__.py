"""A sample of each feature, with the requests that show its effect."""
