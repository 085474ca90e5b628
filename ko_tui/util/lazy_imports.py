"""Make the imports of ko-tui lazy: a command needs few of the modules that its modules name.

Only the program does this. The library and most tests import eagerly, so an import that must never be early is
marked ``lazy`` in its module.
"""

import sys
from contextvars import ContextVar
from importlib import import_module

_IS_PRELOADING = ContextVar("is_preloading", default=False)
_LAZY_BIT = 1  # of the argument of IMPORT_NAME; see the module dis


def import_on_first_use() -> None:
    """Make each import of ko-tui's modules lazy from now on. Those of other packages stay as they are written."""
    sys.set_lazy_imports_filter(_is_lazy)
    sys.set_lazy_imports("all")


def preload(module: str) -> None:
    """Import a module now, with all that it imports without ``lazy``. A module that is already loaded is skipped."""
    with _IS_PRELOADING.set(True):
        import_module(module)


def _is_lazy(importer: str | None, *_: object) -> bool:
    if importer and importer.startswith("ko_tui") and not _IS_PRELOADING.get():
        return True
    frame = sys._getframe(1)  # the filter is not told whether the statement has the keyword
    return bool(frame.f_code.co_code[frame.f_lasti + 1] & _LAZY_BIT)
