"""A part of the details of an endpoint that is read by itself."""

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.render.lines import Line
lazy from ko_tui.backend.network.services.related_objects import RelatedObject


class Section(NamedTuple):
    """What was read about an endpoint: objects that relate to it, or else ``lines``."""

    lines: Sequence[Line] = ()
    related: "Sequence[RelatedObject]" = ()
