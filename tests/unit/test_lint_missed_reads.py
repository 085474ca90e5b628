"""The check that keeps failed reads from being ignored."""

from pathlib import Path

import pytest

from lint.missed_reads import violations


@pytest.mark.parametrize(
    ("code", "count"),
    [
        ("try: read()\nexcept NotInProfileError, NotInSnapshotError: load = NodeLoad()", 1),
        ("with suppress(NotFoundError, ForbiddenError): read()", 1),
        ("try: read()\nexcept KoError as error: note_missed(error)", 0),
        ("try: read()\nexcept KoError: forget(); raise", 0),
        ("with suppress(NotFoundError, UnreadError): read()", 0),
    ],
)
def test_a_check_may_not_ignore_a_failed_read(tmp_path: Path, code: str, count: int) -> None:
    for layer in ("access", "network"):
        folder = tmp_path / "backend" / layer
        folder.mkdir(parents=True)
        (folder / "reader.py").write_text(code)
    assert len(list(violations(tmp_path))) == count
