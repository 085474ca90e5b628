"""Turn the bytes of an input into text: UTF-8, or UTF-16 with a byte order mark; without colours and CRLF."""

import codecs
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import chain
from pathlib import Path
from typing import IO

import webencodings
lazy from wcwidth import strip_sequences

from ko_tui.texts.i18n import tr
from ko_tui.util.input_limits import LINE_BYTES, SETTINGS_BYTES, check_size

PART_BYTES = 4_000_000


def text_parts(stream: IO[bytes]) -> Iterator[str]:
    """Yield the text of a file in large parts of whole lines. A line beyond LINE_BYTES is split."""
    return _decode(iter(partial(stream.read, PART_BYTES), b""))


def text_lines(stream: IO[bytes], name: object) -> Iterator[str]:
    """Yield each line, without its end, as soon as it has arrived. Raises TooLargeError for a long line."""
    subject = tr("A line of {name}", name=name)
    for part in _decode(iter(partial(stream.read1, PART_BYTES), b"")):  # type: ignore[attr-defined]  # buffered
        for line in part.removesuffix("\n").split("\n"):
            check_size(subject, len(line), LINE_BYTES)
            yield line


def read_settings(path: Path, *, errors: str = "strict") -> str:
    """Return the text of a small file, such as a kubeconfig. Raises OSError, UnicodeError and TooLargeError."""
    with path.open("rb") as stream:
        content = stream.read(SETTINGS_BYTES + 1)
    check_size(path, len(content), SETTINGS_BYTES)
    return "".join(_decode([content], errors))


def without_colours(text: str) -> str:
    """Return a text without the escape sequences of a terminal."""
    if "\x1b" not in text:
        return text
    return strip_sequences(text)


def _decode(chunks: Iterable[bytes], errors: str = "replace") -> Iterator[str]:
    chunks = iter(chunks)
    first = next(chunks, b"")
    _, encoding = webencodings.decode(first[:3], "utf-8")
    rest = ""
    for text in codecs.iterdecode(chain([first], chunks), encoding.codec_info.name, errors):
        rest += text
        end = rest.rfind("\n") + 1
        if len(rest) - end > LINE_BYTES:
            end = len(rest)
        if end:
            yield _clean(rest[:end])
            rest = rest[end:]
    if rest := _clean(rest):
        yield rest


def _clean(text: str) -> str:
    return without_colours(text).replace("\ufeff", "").replace("\r\n", "\n")
