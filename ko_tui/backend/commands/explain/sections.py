"""The explained outputs within a text, with the shapes that they have in JSON (docs/json_fields.toml)."""

from typing import Any, ClassVar, Literal

from msgspec import UNSET, Struct, UnsetType

from ko_tui.backend.commands.explain.openflow import (
    ExplainedDatapathDump,
    ExplainedDump,
)
from ko_tui.backend.commands.explain.switch_trace import ExplainedSwitchTrace
from ko_tui.ovn.explain.model import ExplainedFlow, ExplainedTrace
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.explain.to_json import flow_json, to_json

OutputKind = Literal["trace", "flows", "state", "openflow", "ofproto", "datapath"]
SectionContent = (
    ExplainedTrace
    | list[ExplainedFlow]
    | ExplainedState
    | ExplainedDump
    | ExplainedSwitchTrace
    | ExplainedDatapathDump
)
"""The explanation of each ``OutputKind``, in the same order."""


class ExplainedSection(Struct, frozen=True):
    """One explained output. ``command`` is the command that printed it, or ""."""

    kind: OutputKind
    content: SectionContent
    command: str = ""
    file: str | UnsetType = UNSET  # if the input has several

    not_in_json: ClassVar[tuple[str, ...]] = ("content",)
    also_in_json: ClassVar[tuple[str, ...]] = ("packet", "headline", "explanation")

    @property
    def packet(self) -> str:
        """The packet of a trace in OpenFlow's spelling; "" for other outputs."""
        if isinstance(self.content, ExplainedTrace):
            return self.content.trace.flow
        return self.content.packet if isinstance(self.content, ExplainedSwitchTrace) else ""

    @property
    def headline(self) -> str:
        """The verdict or summary; "" if the output has none."""
        if isinstance(self.content, ExplainedTrace | ExplainedSwitchTrace | ExplainedDump):
            return self.content.headline
        return self.content.summary if isinstance(self.content, ExplainedState) else ""

    @property
    def explanation(self) -> Any:
        """The content as it is in JSON."""
        match self.content:
            case ExplainedTrace():
                return to_json(self.content)
            case list():
                return [flow_json(flow) for flow in self.content]
            case ExplainedDump() | ExplainedDatapathDump():
                return self.content.flows
        return self.content
