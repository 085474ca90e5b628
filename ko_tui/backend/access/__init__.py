"""Get data from a live or saved cluster. This layer judges nothing."""
