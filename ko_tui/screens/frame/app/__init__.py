"""The parts of the app that outlive a screen."""
