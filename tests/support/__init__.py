"""What several tests share. This file is imported before pytest can rewrite it: PYTEST_DONT_REWRITE."""
