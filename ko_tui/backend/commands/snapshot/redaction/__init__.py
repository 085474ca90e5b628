"""Redact a snapshot: keep what is known to be public, and replace or leave out everything else.

``copy`` reads one archive and writes another. ``objects``, ``databases`` and ``outputs`` leave out unknown fields and
``free_text``. They pass the rest to ``text``, which replaces ``addresses`` and the words outside the ``vocabulary``.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
