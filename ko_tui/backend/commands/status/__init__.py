"""The health of a cluster: ``collect.py`` reads it, ``rules.py`` finds its problems, ``diagnose.py`` checks more."""
