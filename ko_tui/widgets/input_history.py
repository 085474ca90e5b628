"""The history of traces and commands: one JSON object on each line of a file in the state folder."""

import json
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from ko_tui.util.files import locked, replace_file, state_path
from ko_tui.util.input_limits import InputError
from ko_tui.util.input_text import read_settings


class InputHistory:
    """Lines of one kind, newest last, each once. Several processes may add to it.

    A file that cannot be read or written is not an error: the lines are then kept for this process.
    """

    def __init__(self, name: str, *, most: int = 500, directory: Path | None = None) -> None:
        self._path = (directory or state_path()) / f"{name}.jsonl"
        self._most = most
        self._entries: list[dict[str, Any]] | None = None
        self._unwritten: list[dict[str, Any]] = []

    def lines(self) -> list[str]:
        """Return the lines, oldest first."""
        return [str(entry["line"]) for entry in self.entries()]

    def entries(self) -> list[dict[str, Any]]:
        """Return whole entries (``line``, ``at`` in time.time() seconds, and what was added), oldest first."""
        if self._entries is None:
            self._entries = self._read()
        return list(self._entries)

    def add(self, line: str, **more: Any) -> None:
        """Add a line. It replaces an older entry of the same line."""
        if not line.strip() or self._most <= 0:
            return

        new = {"line": line, "at": int(time.time()), **more}
        self._unwritten.append(new)
        try:
            with locked(self._path, wait=True):
                entries = self._read()  # another process may have added lines
                for entry in self._unwritten:
                    entries = self._with(entries, entry)
                text = "".join(json.dumps(entry, ensure_ascii=False) + "\n" for entry in entries)
                replace_file(self._path, text.encode("utf-8", "replace"))
                self._entries = entries
                self._unwritten.clear()
        except OSError:
            self._entries = self._with(self.entries(), new)

    def _with(self, entries: list[dict[str, Any]], new: dict[str, Any]) -> list[dict[str, Any]]:
        """Return the newest entries, with a new one at the end."""
        key = new["line"], new.get("cluster")
        others = [entry for entry in entries if (entry["line"], entry.get("cluster")) != key]
        return [*others, new][-self._most :]

    def _read(self) -> list[dict[str, Any]]:
        try:
            text = read_settings(self._path, errors="replace")
        except OSError, InputError:
            return []

        entries = []
        for line in text.splitlines():
            with suppress(ValueError):
                entry = json.loads(line)
                if isinstance(entry, dict) and isinstance(entry.get("line"), str):
                    entries.append(entry)
        return entries


class HistoryCursor:
    """Steps through the older lines that begin with what is typed, and back to the typed text."""

    def __init__(self, lines: list[str], typed: str) -> None:
        self._lines = [line for line in lines if line.startswith(typed)]
        self._typed = typed
        self._at = len(self._lines)

    @property
    def is_at_end(self) -> bool:
        """Whether it is on the typed text."""
        return self._at == len(self._lines)

    def older(self) -> str:
        self._at = max(0, self._at - 1)
        return self._lines[self._at] if self._lines else self._typed

    def newer(self) -> str:
        self._at = min(len(self._lines), self._at + 1)
        return self._lines[self._at] if self._at < len(self._lines) else self._typed
