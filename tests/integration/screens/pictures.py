"""Pictures of the running program, compared with the accepted ones. ``make record`` renews them."""

import asyncio
import difflib
import re
import time
from html import unescape
from pathlib import Path

from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode
from textual.widgets import Input

from tests.integration.screens.conftest import Driven

PATIENCE = 60.0  # seconds to wait for the accepted picture: the test has failed then
LESS = 6.0  # the same for the other pictures of a failed test, and while pictures are renewed
# A terminal's fonts are its own; without their addresses a picture needs nothing from elsewhere.
_ELSEWHERE = re.compile(r"\s*@font-face \{.*?\}|<!-- Generated .*? -->\s*", re.DOTALL)


def text_of(svg: str) -> list[str]:
    """The screen's text in a picture, line by line."""
    lines: dict[float, list[str]] = {}
    for y, text in re.findall(r'<text class=[^>]* y="([\d.]+)"[^>]*>(.*?)</text>', svg):
        lines.setdefault(float(y), []).append(unescape(text).replace("\xa0", " "))
    return ["".join(lines[y]) for y in sorted(lines)]


class SvgFile(SingleFileSnapshotExtension):
    """Records each picture in a file of its own."""

    file_extension = "svg"
    _write_mode = WriteMode.TEXT


def _without_random_ids(svg: str) -> str:
    """Return a picture without the number that rich puts into the names of its styles."""
    return re.sub(r"\bterminal-\d+-", "terminal-", svg)


class Pictures:
    """Takes pictures of a running program and remembers those that differ from the accepted ones."""

    def __init__(self, driven: Driven, accepted: SnapshotAssertion) -> None:
        self.driven = driven
        self.accepted = accepted.use_extension(SvgFile)
        self.folder = Path(accepted.test_location.filepath).with_name("__snapshots__")
        self.differ: list[str] = []

    async def take(self, name: str, *words: str) -> None:
        """Wait until nothing is asked and all ``words`` are on the screen, then compare."""
        await self.driven.settled()
        await self.driven.until(lambda: all(w in self.driven.text() for w in words), f"{name}: {words}")
        for field in self.driven.app.screen.query(Input):
            field.cursor_blink = False
            field._cursor_visible = True
        picture = await self._at_rest(name)
        if self.accepted(name=name) != picture:
            self.differ.append(name)
            self._tell(name, picture)

    def _tell(self, name: str, picture: str) -> None:
        """The lines of text that differ, for whoever reads the output of the tests."""
        size = f"[{self.driven.app.size.width}x"
        files = self._files(name)
        of_this_size = [file for file in files if size in file.name]
        for accepted in (text_of(file.read_text()) for file in of_this_size or files):
            print(f"{name}:", *difflib.unified_diff(accepted, text_of(picture), n=0, lineterm=""), sep="\n")

    async def _at_rest(self, name: str) -> str:
        """The picture, once it is the accepted one; what it is after some seconds when it never is."""
        wanted = {file.read_text() for file in self._files(name)}
        patient = not self.differ and not self.accepted.update_snapshots
        ends = time.monotonic() + (PATIENCE if patient else LESS)
        pause = 0.01
        while True:
            await self.driven.handled()
            picture = _without_random_ids(
                _ELSEWHERE.sub("", self.driven.app.export_screenshot(title="ko-tui"))
            )
            if picture in wanted or time.monotonic() > ends:
                return picture
            await asyncio.sleep(pause)  # answers come from other threads
            pause = min(1.0, pause * 2)

    def _files(self, name: str) -> list[Path]:
        return list(self.folder.rglob(f"*[[]{name}].svg"))
