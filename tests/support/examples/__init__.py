"""For each problem, changes to the demo that cause it. Each module has the ``EXAMPLES`` of one subject."""
