"""The status of ovn-northd (ovn-northd(8))."""

import re
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.output.daemon_errors import why_silent
from ko_tui.util.regex import regex

NorthdState = Literal["active", "standby", "paused", ""]
_STATUS = regex(r"^Status: (active|standby|paused)$", re.MULTILINE)


class NorthdStatus(Struct, frozen=True):
    """The state of one ovn-northd. It is "" if the response is missing or unknown; ``problem`` then has the reason."""

    state: NorthdState
    problem: str = ""


def parse_northd(stdout: str, stderr: str = "") -> NorthdStatus:
    """Parse the status; never raises."""
    status = _STATUS.search(stdout)
    if status is not None:
        return NorthdStatus(status[1])  # type: ignore[arg-type]  # the pattern allows no other words
    return NorthdStatus("", why_silent(stdout, stderr))
