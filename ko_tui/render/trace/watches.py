"""A register or field that is followed along the path: the stages that set it, and those that read it."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.ovn.explain.dataflow import find_uses, values_first, values_set
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.render.trace.packet import changed_headers
from ko_tui.texts.i18n import tr


class Watch(Struct, frozen=True):
    """A name, and what is done with it, by the index of each stage that uses it."""

    name: str
    uses: Mapping[int, str]

    @classmethod
    def of(cls, stages: Sequence[ExplainedStage], index: int, name: str) -> Watch:
        """Follow a register or field of stage ``index``."""
        return cls(name, {use: _use_text(stages[use], name) for use in find_uses(stages, index, name)})


def watchable_names(stage: ExplainedStage) -> list[str]:
    """Return the registers that a stage sets, the fields that it changes, and the registers that it reads."""
    written = (register.name for register in values_first(stage))
    return list(dict.fromkeys((*written, *changed_headers(stage), *(each.name for each in stage.reads))))


def _use_text(stage: ExplainedStage, name: str) -> str:
    written = values_set(stage, name)
    if not written:
        return tr("reads {name}", name=name)
    part = name if name in written else next(iter(written))
    return tr("sets {name}={value}", name=part, value=written[part])
