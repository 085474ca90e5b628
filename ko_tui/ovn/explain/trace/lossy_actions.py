"""The actions on a path that can lose a packet although the trace passes them.

Every other action is evaluated, or cannot lose the packet. ``tests/unit/ovn/test_lossy_actions.py`` lists each of them.
"""

from collections.abc import Iterable, Iterator

from msgspec import Struct

from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.language.action_forms import unknown_call
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_METER = regex(r"set_meter\((\d{1,20})(?:, *\d{1,20})?\)")


class Meter(Struct, frozen=True):
    """The limit of a QoS rule: ``rate`` in kbit/s."""

    stage: ExplainedStage
    rate: int

    @property
    def text(self) -> str:
        return text_for("effect.rate_limit", rate=self.rate)


class NotEvaluated(Struct, frozen=True):
    """An action whose result is unknown: a forwarding group, or one of a newer or patched OVN."""

    stage: ExplainedStage
    action: str

    @property
    def text(self) -> str:
        return tr("not evaluated: {action}", action=self.action)


def lossy_actions(stages: Iterable[ExplainedStage]) -> Iterator[Meter | NotEvaluated]:
    """Yield these actions in the order of the stages, which need no explanations."""
    for stage in stages:
        for action in stage.stage.actions:
            if meter := _METER.match(action):
                yield Meter(stage, int(meter[1]))
            elif name := "fwd_group" if action.startswith("fwd_group") else unknown_call(action):
                yield NotEvaluated(stage, name)
