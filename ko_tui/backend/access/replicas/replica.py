"""A local copy of one of OVN's databases."""

from msgspec import Struct

from ko_tui.backend.access.replicas.member_file import CopiedFile
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.growing_log import LogPosition


class Replica(Struct, frozen=True):
    """A database as it was at one position of its log.

    ``size`` is that of its file in bytes. ``file`` is None if it is saved, or was read through a server, as in strict
    mode. ``doubt`` is why it may be stale, as a sentence; "" if it has everything that the leader had committed.
    ``delay`` is its age in seconds when a download was put off.
    """

    database: Database
    position: LogPosition = LogPosition()
    size: int = 0
    file: CopiedFile | None = None
    doubt: str = ""
    delay: float = 0.0
