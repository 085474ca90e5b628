"""Decoders for some columns of a Logical_Flow."""

import msgspec

from ko_tui.ovn.ovsdb.notation import NO_PAIRS, StringMap
from ko_tui.util.decoders import json_decoder


class FlowBody(msgspec.Struct, gc=False):
    """The columns of a Logical_Flow that apply to packets."""

    priority: int = 0
    match: str = ""
    actions: str = ""
    tags: StringMap = NO_PAIRS

    @property
    def compares_connection(self) -> bool:
        return ("acl_ct_translation", "true") in self.tags[1]


class _Origin(msgspec.Struct, gc=False):
    """The column of a Logical_Flow in which northd records its stage and source."""

    external_ids: StringMap = NO_PAIRS


BODY_DECODER = json_decoder(FlowBody)
ORIGIN_DECODER = json_decoder(_Origin)
