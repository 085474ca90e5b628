"""The keys of all screens. Each has one meaning, and one name under ``[keys]`` in the configuration file.

Keys that tmux (ctrl+b), screen (ctrl+a), flow control (ctrl+s, ctrl+q) and readline need stay free.
A rare action gets no key: it is in the menu of a row.
"""

from enum import Enum

from ko_tui.texts.i18n import N_


class Shortcut(Enum):
    """The default ``keys`` for a meaning, comma separated. ``config --keys`` lists them.

    Those with a ``label`` are in the key bar where they work, in this order.
    """

    # The function keys also work while a field has the focus.
    TAB_1 = "1,f1", N_("Status")
    TAB_2 = "2,f2", N_("Pods")
    TAB_3 = "3,f3", N_("Trace")
    TAB_4 = "4,f4", N_("Flows")

    SEARCH_ACTIONS = "ctrl+p", N_("Search all actions")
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
    SORT = "S", N_("Sort by the next column")
    PREVIOUS_NAME = "shift+tab", N_("Previous name in a flow")
    PREVIOUS_ENDPOINT = "left_square_bracket", N_("Previous endpoint of the Service")

    TRACE = "t", N_("Trace from here"), N_("trace")
    TRACE_TO = "T", N_("Trace to here"), N_("trace to")
    STEP = "d", N_("Step through the stages"), N_("step")
    WHY = "w", N_("Show why"), N_("why")
    EDIT = "e", N_("Edit the input"), N_("edit")
    NEXT_ENDPOINT = "right_square_bracket", N_("Next endpoint of the Service"), N_("next endpoint")
    PROBE = "p", N_("Try the connection"), N_("probe")
    FILTER = "slash", N_("Filter or find"), N_("/filter")
    LOGICAL_FLOWS = "P", N_("Show its logical flows"), N_("flows")
    SYNTAX = "s", N_("Show flows in OVN's syntax, or in words"), N_("syntax")
    PROBLEMS = "exclamation_mark", N_("Show problems or drops"), N_("problems")
    UNFOLD = "z", N_("Unfold or fold"), N_("unfold")
    OPENFLOW = "F", N_("Show its OpenFlow flows"), N_("OpenFlow")
    REGISTERS = "R", N_("Show the register map"), N_("registers")
    LOGS = "L", N_("Follow its logs"), N_("logs")
    OBJECT = "o", N_("Show its object as YAML"), "YAML"
    ALL_FIELDS = "alt+a", N_("Show or hide all fields"), N_("all fields")
    SWAP = "b,ctrl+t", N_("Swap the source and the destination"), N_("swap")  # a field takes b as text
    FORK = "equals_sign", N_("Compare two traces"), N_("compare")
    PANE = "tab", N_("Next pane, or next name in a flow"), N_("next pane")
    COMMAND = "colon", N_("Type a command"), N_(":command")
    HELP = "question_mark", N_("List all actions"), N_("help")

    def __init__(self, keys: str, meaning: str, label: str = "") -> None:
        self.label = label
        self.keys = keys
        self.meaning = meaning

    @property
    def id(self) -> str:
        """The name under ``[keys]``, such as ``trace-to``."""
        return self.name.lower().replace("_", "-")


ROW_SHORTCUTS = frozenset(
    Shortcut[name] for name in ("TRACE", "TRACE_TO", "WHY", "LOGICAL_FLOWS", "OPENFLOW", "LOGS", "OBJECT")
)
"""These work on every row whose menu has them, whether or not its screen declares a command for them."""
