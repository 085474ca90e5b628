"""The parts of the Status screen as lines."""
