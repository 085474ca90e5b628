"""Read tables, command outputs and objects into typed values."""
