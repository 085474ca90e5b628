"""Make imports safe while several threads load modules.

Python locks a module before its package. If the package's ``__init__`` imports that module, as those of msgspec,
kubernetes and urllib3 do, two threads can take the two locks in opposite order, and one of them fails.
ko-tui's own packages import no modules in ``__init__``, which ``lint.architecture`` checks.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import cache
from typing import Any


@cache
def load_packages_before_modules() -> None:
    """Make every later import wait until the module's package is complete, before it locks the module."""
    machinery: Any = sys.modules["_frozen_importlib"]  # there is no public hook ahead of the lock
    find_and_load = machinery._find_and_load

    def load_in_order(name: str, import_: Callable[[str], object], *more: Any, **options: Any) -> object:
        package = name.rpartition(".")[0]
        if package and name not in sys.modules:
            import_(package)
        return find_and_load(name, import_, *more, **options)

    machinery._find_and_load = load_in_order
