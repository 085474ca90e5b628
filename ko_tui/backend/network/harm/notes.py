"""The notes about differences in which no packet shows harm."""

from collections.abc import Hashable
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.kinds.containers import image_release, image_tag, image_version
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.releases import RECORDED_VERSIONS
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, join, tr


class HarmlessDifference(Difference, frozen=True, kw_only=True):
    """The note that stands for an ``original`` difference. Its ``case`` is the key of that."""

    key = "drift.note"
    severity = Severity.INFO
    title = N_("The rows of {kind} {name} are not as expected")
    many = N_("The rows of {count} objects are not as expected")
    impact = N_("No connection is known to be affected.")
    advice = "{fix}"
    is_predicted = False

    original: Difference

    @property
    def identity(self) -> Hashable:
        return self.original.identity

    @property
    def group(self) -> Hashable:
        return type(self), self.original.group

    def facts(self) -> dict[str, object]:
        facts = super().facts() | {"fix": self.fix}
        del facts["original"]
        return facts


class UnrecordedDifference(HarmlessDifference, frozen=True, kw_only=True):
    impact = N_("No connection is known to be affected. {caveat}")
    advice = ""
    is_central = False

    caveat: str

    @property
    def group(self) -> Hashable:
        return type(self)


class UntestedDifference(HarmlessDifference, frozen=True, kw_only=True):
    impact = N_("The effect on connections was not checked.")
    advice = ""

    @property
    def group(self) -> Hashable:
        return type(self)


def as_note(model: Model, difference: Difference) -> Difference:
    """Return the note for a difference. Only on a recorded version is it known to be wrong, and keeps its advice."""
    image = _image(model)
    if image_version(image) not in RECORDED_VERSIONS:
        if difference.is_central or difference.is_fault:
            return UnrecordedDifference(**_fields(difference), caveat=_caveat(image))
        seen = tr("{text}.", text=difference.describe())  # of a row that seems to be made by hand
        return replace(difference, seen=join(" ", (seen, _caveat(image))))
    if not difference.is_fault:
        return difference
    return HarmlessDifference(**_fields(difference), fix=finding_of(difference, model.namespace).next_step)


def _image(model: Model) -> str:
    with noting_missed(KoError):
        return model.image
    return ""


def _caveat(image: str) -> str:
    if image_release(image) is None:
        return tr("The version of Kube-OVN is unknown, and it may write such rows on purpose.")
    return tr(
        "ko-tui was not tested with Kube-OVN {version}, which may write such rows on purpose.",
        version=image_tag(image),
    )


def untested_note(difference: Difference) -> Difference:
    """Return the note for a difference whose packets could not be simulated."""
    return UntestedDifference(**_fields(difference))


def _fields(difference: Difference) -> dict[str, Any]:
    copied = ("subject", "type", "table", "row", "uuid", "column", "expected", "actual", "changed_at")
    fields = {name: getattr(difference, name) for name in copied}
    return fields | {
        "original": difference,
        "case": difference.key,  # type: ignore[for-output]
        "belongs_to": difference.owner,
        "seen": difference.describe(),
    }
