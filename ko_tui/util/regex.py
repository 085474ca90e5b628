"""Regular expressions that are compiled at their first use: a command needs few of those in its modules."""

from __future__ import annotations

import re
from _thread import get_ident
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

_compile = re.compile

if TYPE_CHECKING:
    from re import compile as regex
else:

    class regex:
        """Stands for ``re.compile(pattern, flags)``, but is not the ``re`` of its matches."""

        def __init__(self, pattern: str | bytes, flags: int = 0) -> None:
            self._arguments = pattern, flags

        def __getattr__(self, name: str) -> Any:
            """Return a method or value of the compiled expression, and keep it."""
            found = getattr(_compile(*self._arguments), name)
            setattr(self, name, found)
            return found


@contextmanager
def compiled_later() -> Iterator[None]:
    """Let the modules of others that are imported here compile their expressions at their first use, too.

    Other threads compile at once meanwhile.
    """
    own = get_ident()
    re.compile = lambda *given, **named: (regex if get_ident() == own else _compile)(*given, **named)
    try:
        yield
    finally:
        re.compile = _compile


__all__ = ["compiled_later", "regex"]
