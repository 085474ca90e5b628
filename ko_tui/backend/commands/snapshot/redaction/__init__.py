"""Redact a snapshot: keep what is known to be public, and replace or leave out everything else.

``copy`` reads one archive and writes another. ``objects``, ``databases`` and ``outputs`` decide what is left out. They
pass every other string to ``text``, which replaces its ``addresses`` and each word that is not in the ``vocabulary``.
"""
