"""Make the imports of ko-tui lazy: a command needs few of the modules that its modules name.

Only the program does this. The library and most tests import eagerly, so an import that must never be early is
marked ``lazy`` in its module.
"""

import sys
from collections import defaultdict

_LAZY_BIT = 1  # of the argument of IMPORT_NAME; see the module dis
_postponed: defaultdict[str, list[tuple[str, tuple[str, ...]]]] = defaultdict(list)  # by importing module


def import_on_first_use() -> None:
    """Make each import of ko-tui's modules lazy from now on. Those of other packages stay as they are written."""
    sys.set_lazy_imports_filter(_is_lazy)
    sys.set_lazy_imports("all")


def preload(module: str, names: tuple[str, ...] = ()) -> None:
    """Import a module, and those of its ``names`` that are modules, with all that they import without ``lazy``."""
    __import__(module, fromlist=names)
    for importer in (module, *(f"{module}.{name}" for name in names)):
        for statement in _postponed.pop(importer, ()):
            preload(*statement)


def _is_lazy(importer: str | None, module: str, names: tuple[str, ...] | None) -> bool:
    frame = sys._getframe(1)  # the filter is not told whether the statement has the keyword
    if frame.f_code.co_code[frame.f_lasti + 1] & _LAZY_BIT:
        return True
    if not (importer and importer.startswith("ko_tui")):
        return False
    _postponed[importer].append((module, names or ()))
    return True
