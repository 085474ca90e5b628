"""The keys of all screens. Each has one meaning, and one name under ``[keys]`` in the configuration file.

Keys that tmux (ctrl+b), screen (ctrl+a), flow control (ctrl+s, ctrl+q) and readline need stay free.
A rare action gets no key: it is in the command palette.
"""

from __future__ import annotations

from enum import Enum

from ko_tui.texts.i18n import N_


class Shortcut(Enum):
    """The default ``keys`` for a meaning, comma separated. ``config --keys`` lists them."""

    # The function keys also work while a field has the focus.
    TAB_1 = "1,f1", N_("Status")
    TAB_2 = "2,f2", N_("Pods")
    TAB_3 = "3,f3", N_("Trace")
    TAB_4 = "4,f4", N_("Flows")

    COMMAND = "colon", N_("Type a command")
    HELP = "question_mark", N_("Help")
    COPY = "y", N_("Copy")
    REFRESH = "r", N_("Refresh")
    BACK = "escape", N_("Back")
    QUIT = "q", N_("Quit")
    REDRAW = "ctrl+l", N_("Redraw the screen")
    SUSPEND = "ctrl+z", N_("Suspend to the shell")

    DOWN = "down,j", N_("Next line")
    UP = "up,k", N_("Previous line")
    LEFT = "left,h", N_("Left, or previous")
    RIGHT = "right,l", N_("Right, or next")
    PAGE_DOWN = "pagedown,ctrl+f,space", N_("Page down")
    PAGE_UP = "pageup", N_("Page up")
    HALF_DOWN = "ctrl+d", N_("Half page down")
    HALF_UP = "ctrl+u", N_("Half page up")
    TOP = "home,g", N_("First line")
    BOTTOM = "end,G", N_("Last line")
    NEXT_MATCH = "n", N_("Next match")
    PREVIOUS_MATCH = "N", N_("Previous match")

    OPEN = "enter", N_("Open")
    PANE = "tab", N_("Next pane")
    FILTER = "slash", N_("Filter or find")
    UNFOLD = "z", N_("Unfold or fold")
    SORT = "S", N_("Sort by the next column")
    PROBLEMS = "exclamation_mark", N_("Show problems or drops")
    EDIT = "e", N_("Edit the input")
    ALL_FIELDS = "alt+a", N_("Show or hide all fields")

    TRACE = "t", N_("Trace from here")
    TRACE_TO = "T", N_("Trace to here")
    SWAP = "b,ctrl+t", N_("Swap the source and the destination")  # a field takes b as text
    NEXT_ENDPOINT = "right_square_bracket", N_("Next endpoint of the Service")
    PREVIOUS_ENDPOINT = "left_square_bracket", N_("Previous endpoint of the Service")
    WHY = "w", N_("Show why")
    PROBE = "p", N_("Try the connection")
    LOGS = "L", N_("Follow its logs")
    OBJECT = "o", N_("Show its object as YAML")
    LOGICAL_FLOWS = "P", N_("Show its logical flows")
    OPENFLOW = "F", N_("Show its OpenFlow flows")
    FORK = "equals_sign", N_("Compare two traces")

    def __init__(self, keys: str, meaning: str) -> None:
        self.keys = keys
        self.meaning = meaning

    @property
    def id(self) -> str:
        """The name under ``[keys]``, such as ``trace-to``."""
        return self.name.lower().replace("_", "-")
