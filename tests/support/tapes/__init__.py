"""Record the tests that are marked ``taped`` on the lab, and replay them without one. See docs/development.md."""
