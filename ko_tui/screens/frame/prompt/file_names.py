"""Completion of the names of local files."""

import os
from itertools import islice

MAX_ENTRIES = 10_000  # a directory is listed on each key press


def complete_path(typed: str) -> list[str]:
    """Return the paths that begin with a text, sorted. A directory ends with a slash, and ``~`` stays as typed.

    Hidden files are listed only after a dot. An unreadable directory has no matches.
    """
    folder, slash, prefix = typed.rpartition("/")
    try:
        with os.scandir(expand_home(folder + slash) or ".") as entries:
            matches = [entry for entry in islice(entries, MAX_ENTRIES) if _matches(entry.name, prefix)]
            return sorted(f"{folder}{slash}{entry.name}{'/' if entry.is_dir() else ''}" for entry in matches)
    except OSError, ValueError:  # the latter for a NUL
        return []


def expand_home(path: str) -> str:
    """Return a path with ``~`` expanded as a shell does: that of an unknown user stays."""
    return os.path.expanduser(path)  # noqa: PTH111  # Path.expanduser raises for an unknown user


def _matches(name: str, prefix: str) -> bool:
    return name.isprintable() and (name.startswith(prefix) if prefix else not name.startswith("."))
