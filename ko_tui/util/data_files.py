"""Read the data files of the package, with a cache on disk."""

import marshal
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any
lazy import tomllib


def load_toml(path: Path) -> dict[str, Any]:
    """Return a TOML file of the package."""
    return load_cached(path, _parse_toml)


def _parse_toml(path: Path) -> dict[str, Any]:
    return tomllib.loads(path.read_text(encoding="utf-8"))


def load_cached(path: Path, parse: Callable[[Path], dict[str, Any]]) -> dict[str, Any]:
    """Return the plain data that ``parse`` reads from a file of the package.

    The parsed content is cached in ``__pycache__``, as compiled modules are: parsing would take longer than the rest
    of a short command.
    """
    status = path.stat()
    stamp = (status.st_mtime_ns, status.st_size)
    cached = path.parent / "__pycache__" / f"{path.name}.{sys.implementation.cache_tag}"
    with suppress(OSError, ValueError, EOFError, TypeError):
        cached_stamp, content = marshal.loads(cached.read_bytes())
        if cached_stamp == stamp:
            return dict(content)
    content = parse(path)
    if not sys.dont_write_bytecode:
        with suppress(OSError):
            cached.parent.mkdir(exist_ok=True)
            part = cached.with_name(f"{cached.name}.{os.getpid()}")
            part.write_bytes(marshal.dumps((stamp, content)))
            part.replace(cached)
    return content
