"""Format logical flows as ovn-trace prints them."""

from collections.abc import Sequence

from ko_tui.ovn.language.actions import Action, Pipeline, actions_with_zone, to_trace_text
from ko_tui.ovn.output.trace_model import Stage, TraceLine
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex


class FlowPrinter:
    """Formats the flows of an index, with the friendly names of its ports and the syntax of its release."""

    def __init__(self, index: FlowIndex) -> None:
        self._friendly = index.friendly
        self._version = index.southbound.version
        self._zoned = actions_with_zone(index.southbound.before)

    def stage(self, flow: CompiledFlow) -> Stage:
        """Return a compiled flow with a line for each action. The result is shared: do not change it."""
        if flow.shown is None:
            lines = self.lines(flow.actions, flow.stage.pipeline, flow.stage.table)
            heading = (flow.stage.table, flow.name, flow.source)
            flow.shown = Stage(
                *heading,
                self._friendly(flow.match),
                flow.priority,
                flow.uuid[:8],
                lines=lines,
                version=self._version,
            )
        return flow.shown

    def lines(self, actions: Sequence[Action], pipeline: Pipeline, table: int) -> list[TraceLine]:
        """Return a line for each action."""
        texts = (to_trace_text([action], pipeline, table, self._zoned) for action in actions)
        return [TraceLine("action", self._friendly(text)) for text in texts]
