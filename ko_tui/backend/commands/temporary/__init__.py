"""Objects that a command creates for the duration of a run, and their removal."""
