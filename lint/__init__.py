"""Checks of `make lint` that ruff, mypy and import-linter do not have."""
