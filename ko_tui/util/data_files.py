"""Reading the data files of the package: TOML, kept in the form that Python reads fastest."""

from __future__ import annotations

import marshal
import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any


def load_toml(path: Path) -> dict[str, Any]:
    """Return a TOML file of the package.

    Its content is kept beside it in ``__pycache__``, as Python keeps compiled modules: parsing takes longer than all
    else that a short command does.
    """
    status = path.stat()
    stamp = (status.st_mtime_ns, status.st_size)
    kept = path.parent / "__pycache__" / f"{path.name}.{sys.implementation.cache_tag}"
    with suppress(OSError, ValueError, EOFError, TypeError):
        found, content = marshal.loads(kept.read_bytes())
        if found == stamp:
            return dict(content)
    import tomllib

    content = tomllib.loads(path.read_text(encoding="utf-8"))
    if not sys.dont_write_bytecode:
        with suppress(OSError):
            kept.parent.mkdir(exist_ok=True)
            part = kept.with_name(f"{kept.name}.{os.getpid()}")
            part.write_bytes(marshal.dumps((stamp, content)))
            part.replace(kept)
    return content
