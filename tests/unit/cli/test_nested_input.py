"""Files that are nested too deeply: one line that names the file, and exit status 2."""

import hashlib
from pathlib import Path

import pytest

from ko_tui.cli.entry import main

DEEP = "[" * 100_000 + "]" * 100_000
SCHEMA = '{"name":"OVN_Northbound","tables":{"A":{"columns":{"x":{"type":"string"}}}}}'


def database(*records: str) -> str:
    return "".join(
        f"OVSDB JSON {len(text)} {hashlib.sha1(text.encode()).hexdigest()}\n{text}" for text in records
    )


@pytest.mark.parametrize(
    ("words", "content"),
    [
        (("--kubeconfig", "FILE", "nb", "status"), f"clusters: {DEEP}"),
        (("--snapshot", "FILE", "nbctl", "ls-list"), database(SCHEMA, f'{{"A":{DEEP}}}')),
    ],
    ids=range(2),
)
def test_it_is_refused(
    words: tuple[str, ...], content: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "deep"
    file.write_text(content)
    assert main([str(file) if word == "FILE" else word for word in words]) == 2
    said = capsys.readouterr().err
    assert "deep" in said.splitlines()[0] and "defect" not in said
