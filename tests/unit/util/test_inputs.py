"""The reader of inputs: the ends of its parts, and its limits on counts."""

import gzip
from io import BytesIO
from pathlib import Path

import pytest

from ko_tui.util import input_limits
from ko_tui.util.input_files import Selection, input_file, input_files
from ko_tui.util.input_limits import LINE_BYTES, MAX_LAYERS, MB, InputError
from ko_tui.util.input_text import PART_BYTES, text_lines, text_parts
from tests.support.file_forms import ENCODINGS, tarred
from tests.support.folders import ROOT


@pytest.mark.parametrize("encoding", ["crlf", "bom", "utf-16", "colours"])
def test_the_text_does_not_depend_on_the_size_of_its_parts(
    encoding: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = "WARN 值班\n\npriority 😀\n"
    for size in range(3, 12):
        monkeypatch.setattr("ko_tui.util.input_text.PART_BYTES", size)
        assert "".join(text_parts(BytesIO(ENCODINGS[encoding](text)))) == text


def test_a_line_without_an_end_is_not_held_in_memory() -> None:
    assert max(map(len, text_parts(BytesIO(b"a" * 4 * PART_BYTES)))) <= PART_BYTES + LINE_BYTES


def test_a_short_line_is_yielded_before_more_is_read() -> None:
    class Waiting(BytesIO):
        def read1(self, size: int | None = -1) -> bytes:
            return super().read1(size) or pytest.fail("it would wait")

    assert next(text_lines(Waiting(b"1\n"), "pipe")) == "1"


def test_endless_layers_are_refused() -> None:
    content = b"text"
    for _ in range(MAX_LAYERS):
        content = gzip.compress(content)
    assert input_file(BytesIO(content), Selection(MB)).text() == "text"
    with pytest.raises(InputError, match="nested too deeply"):
        input_file(BytesIO(gzip.compress(content)), Selection(MB))


def test_too_many_files_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ko_tui.util.input_files.MAX_FILES", 2)
    with pytest.raises(InputError, match="more than 2 files"):
        list(input_files(BytesIO(tarred(dict.fromkeys("abc", b"text"))), Selection(MB)))


def test_one_of_several_files_is_not_chosen(tmp_path: Path) -> None:
    (tmp_path / "a.tar").write_bytes(tarred({"old.backup": b"1", "new.backup": b"2"}))
    with pytest.raises(InputError, match=r"old\.backup and new\.backup"):
        input_file(tmp_path / "a.tar", Selection(MB))


def test_the_manual_lists_each_limit() -> None:
    section = (ROOT / "docs/limits.md").read_text().partition("## Size of inputs")[2]
    sizes = [value for name, value in vars(input_limits).items() if name.endswith("_BYTES")]
    assert sizes and all(input_limits.size_text(size) in section for size in sizes)
