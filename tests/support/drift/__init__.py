"""Judge whether ko-tui notices that OVN is out of step with the objects. See ``__main__.py``."""
