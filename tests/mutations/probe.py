"""Note which test reaches which mutation. A copy of this file is imported by the modules that get a probe."""

import os

_seen: set[tuple[int, str]] = set()
_file = os.open(os.environ.get("KO_TUI_REACHED", os.devnull), os.O_WRONLY | os.O_APPEND | os.O_CREAT)


def reached(number: int) -> None:
    """Append the number and the current test, which child processes inherit."""
    entry = number, os.environ.get("PYTEST_CURRENT_TEST", "")
    if entry not in _seen:
        _seen.add(entry)
        os.write(_file, f"{number} {entry[1]}\n".encode())
