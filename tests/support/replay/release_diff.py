"""Compare the northbound rows that two versions of the controller wrote for the same cases.

``python -m tests.support.replay.release_diff OLD NEW``, each the name of a folder in ``recordings/``.
"""

import json
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from tests.support.recordings import FOLDER, Base, FlatRow, Recording, State, flat_rows, load_recordings

_RANDOM_VALUES = {
    "UUID": re.compile(r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b"),
    "MAC": re.compile(r"\b[0-9a-f]{2}(?::[0-9a-f]{2}){5}\b"),
    "ID": re.compile(r"(?<=-)(?:[b-df-hj-np-tv-xz2-9]{8,10}-)?[b-df-hj-np-tv-xz2-9]{5}(?![\w-])"),  # of a pod
}
_ADDRESS = re.compile(r"\b\d+(?:\.\d+){3}\b(?!/)|\bfd00:[0-9a-f:]*[0-9a-f]\b(?![/:])")
_WORD = re.compile(r"[a-z0-9]*[a-z][a-z0-9]*")
_NAMES = re.compile(
    r"\*(?:[-./:, \[\]]+(?:\*|\d+))*"
)  # a run of masked words, with their ports and prefix lengths


def previous_release(release: str, folder: Path = FOLDER) -> str:
    """Return the newest recorded version before one, or "". If its branch has a recording, it is of that branch."""
    earlier = [path.name for path in (folder / "recordings").iterdir() if _key(path.name) < _key(release)]
    return max(earlier, key=_key, default="")


def release_diff(old: str, new: str, folder: Path = FOLDER) -> Iterator[str]:
    """Yield the rows that only one version has after a case, under the name of that case.

    Rows that differ only in addresses count as equal, since pods and Services get them in any order.
    Of rows that differ only in the names of objects, the first is shown.
    """
    earlier = {(item.file, item.case): item for item in load_recordings(old, folder=folder)}
    pairs = [
        (earlier[item.file, item.case], item)
        for item in load_recordings(new, folder=folder)
        if (item.file, item.case) in earlier
    ]
    yield from (f"--- {old}", f"+++ {new}")
    shown: set[str] = set()
    for before, after in pairs[:1]:
        yield from _section(
            "base", _changed_lines(before.base, before.base.state, after.base, after.base.state), after, shown
        )
    for before, after in pairs:
        lines = _changed_lines(before.base, before.after, after.base, after.after)
        yield from _section(f"{after.file}/{after.case}", lines, after, shown)
    yield f"{len(shown)} kinds of rows differ in the {len(pairs)} cases that both versions have."


def _key(release: str) -> list[int]:
    return [int(number) for number in release.split(".")]


def _changed_lines(old_base: Base, old: State, new_base: Base, new: State) -> list[str]:
    before, after = _lines(flat_rows(old.rows, old_base.schema)), _lines(flat_rows(new.rows, new_base.schema))
    lines = [f"- {before[key]}" for key in before.keys() - after.keys()]
    lines += (f"+ {after[key]}" for key in after.keys() - before.keys())
    return sorted(lines, key=lambda line: (line[1:], line))


def _section(title: str, lines: Iterable[str], recording: Recording, shown: set[str]) -> list[str]:
    """Return a title and the lines whose form is not in ``shown``, and add their forms there."""
    names = (
        item["metadata"]["name"]
        for state in (recording.before, recording.after)
        for item in state.objects.values()
    )
    words = {word for name in names for word in _WORD.findall(name)}
    new = []
    for line in lines:
        form = _NAMES.sub(
            "*", _WORD.sub(lambda word: "*" if word[0] in words else word[0], _ADDRESS.sub("*", line))
        )
        if form not in shown:
            shown.add(form)
            new.append(line)
    return [f"@@ {title}", *new] if new else []


def _lines(rows: Iterable[FlatRow]) -> dict[str, str]:
    """Return each row as a line, by that line without its addresses."""
    text = "\n".join(" ".join(filter(None, map(_value, row))) for row in rows)
    for name, pattern in _RANDOM_VALUES.items():
        text = pattern.sub(name, text)
    return dict(zip(_ADDRESS.sub("*", text).splitlines(), text.splitlines(), strict=True))


def _value(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}={_value(inner)}" for key, inner in sorted(value.items())) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_value, value)) + "]"
    return value if isinstance(value, str) else json.dumps(value)


if __name__ == "__main__":
    print(*release_diff(*sys.argv[1:3]), sep="\n")
