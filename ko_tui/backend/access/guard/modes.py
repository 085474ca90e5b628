"""The modes of the guard: the default, ``--read-only-strict`` and ``--allow-write``."""

from typing import Literal

Mode = Literal["read-only", "strict", "allow-write"]
READ_ONLY: Mode = "read-only"
STRICT: Mode = "strict"
ALLOW_WRITE: Mode = "allow-write"
