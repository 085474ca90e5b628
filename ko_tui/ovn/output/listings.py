"""What ``show`` and the list commands of OVN's and Open vSwitch's tools print for people, as rows.

Sources: ovn-nbctl(8), ovn-sbctl(8), ovs-vsctl(8), and recorded output of OVN 22.03 to 26.03. The parsers never raise:
an unknown line is skipped.
"""

import re

from msgspec import Struct

from ko_tui.util.regex import regex


class OpenFlowGroup(Struct, frozen=True):
    """An OpenFlow group. ``buckets`` are the actions of each. It has ``hash_fields`` only with the method "hash"."""

    id: int
    type: str
    buckets: tuple[str, ...]
    hash_fields: tuple[str, ...] = ()

    @property
    def backends(self) -> list[str]:
        """The destinations to which its buckets translate."""
        return [nat[1] for bucket in self.buckets if (nat := _BACKEND.search(bucket))]


_BACKEND = regex(r"\bnat\(dst=([^,)]+)\)")
_HASH_FIELDS = regex(r"selection_method=hash,(?:selection_method_param=\w+,)?fields(?:=(\w+)|\(([^)]+)\))")
# ``group-table-list`` prints the number at the end.
_GROUP = regex(r"^\s*(?:group_id=(?P<id>\d+),)?type=(?P<type>\w+)(?P<rest>.*?)(?:: (?P<behind>\d+))?\s*$")


def _hash_fields(properties: str) -> tuple[str, ...]:
    fields = _HASH_FIELDS.search(properties)
    return tuple((fields[1] or fields[2]).split(",")) if fields else ()


def parse_groups(text: str) -> list[OpenFlowGroup]:
    """Return the rows of ``ovs-ofctl dump-groups`` or ``ovn-appctl group-table-list``."""
    return [
        OpenFlowGroup(
            int(row["id"] or row["behind"]),
            row["type"],
            tuple(
                bucket.partition("actions=")[2].strip() for bucket in re.split(r",bucket=", row["rest"])[1:]
            ),
            _hash_fields(row["rest"]),
        )
        for row in map(_GROUP.match, text.splitlines())
        if row is not None and (row["id"] or row["behind"])
    ]
