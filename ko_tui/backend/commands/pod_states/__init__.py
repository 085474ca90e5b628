"""The state of a pod's network, as both ``pods`` and ``why`` report it."""
