"""What the renderer of a command gets and returns.

A renderer is ``render(result, query, page) -> Iterable[Block]``. It has no cluster, and it does not run for JSON. For
a query that streams, it is called with each item in place of the result.
"""

from collections.abc import Iterable, Sequence

from msgspec import Struct, field

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.commands.query import TextResult
from ko_tui.util.escaping import visible
lazy from ko_tui.render.lines import Line

PIPE_TABLE_WIDTH = 160
PIPE_TEXT_WIDTH = 1000  # another program searches sentences line by line


class Page(Struct, frozen=True):
    """Where a result is shown. ``columns`` is 0 if another program reads it. ``options`` are the cluster's."""

    columns: int = 0
    options: SessionOptions = field(default_factory=SessionOptions)
    is_screen: bool = False  # so it has keys

    @property
    def width(self) -> int:
        """The columns that tables and pictures may take."""
        return self.columns or PIPE_TABLE_WIDTH

    @property
    def text_width(self) -> int:
        """The columns at which sentences are folded."""
        return self.columns or PIPE_TEXT_WIDTH


class Unfolded(Struct, frozen=True):
    """Lines that are never folded, such as commands to copy."""

    lines: "Sequence[Line]"


class Verbatim(Struct, frozen=True):
    """Text with its own line ends, such as CSV or a tool's output. On a terminal, control characters are escaped."""

    text: str


class Note(Struct, frozen=True):
    """A message for standard error; ``bare`` leaves out the name of the program."""

    text: str
    bare: bool = False


type Block = Line | Unfolded | Verbatim | Note
"""A plain line is folded to the terminal."""


def text_block(texts: Iterable[str]) -> Verbatim:
    """Return texts as lines without colours, which are never folded. Control characters are escaped."""
    return Verbatim("".join(f"{visible(text)}\n" for text in texts))


def render_text(result: TextResult, query: object, page: Page) -> list[Block]:
    """Render the result of any query that returns a text."""
    return [Verbatim(result.text)]
