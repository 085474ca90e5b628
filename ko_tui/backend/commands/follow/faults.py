"""The faults that several steps of ``follow`` report."""

from collections.abc import Mapping

from ko_tui.backend.commands.follow.shared_keys import SHARED_KEYS
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.effects import Effect
from ko_tui.texts.catalog import read_texts, text_for
from ko_tui.texts.i18n import N_, Phrase


def _key_of(entry: str) -> str:
    return SHARED_KEYS.get(entry, f"follow.{entry}")


class LossCause(Fault, frozen=True):
    """An ``entry`` of texts/follow.toml, with the ``values`` that fill its texts."""

    key_titles = tuple((_key_of(entry), texts["why"]) for entry, texts in read_texts("follow").items())
    entry: str
    values: Mapping[str, object]

    @property
    def key(self) -> str:
        return _key_of(self.entry)

    @property
    def title(self) -> str:
        return text_for(f"follow.{self.entry}.why", **self.values)

    @property
    def advice(self) -> str:
        return text_for(f"follow.{self.entry}.next", **self.values)

    def facts(self) -> dict[str, object]:
        return {name: value for name, value in self.values.items() if not isinstance(value, Phrase)}


class FromTrace(Fault, frozen=True):
    """A cause that repeats the verdict of the trace."""

    key = "follow.trace"
    severity = Severity.WARNING
    title: str
    advice: str
    packet_effect: Effect | None = None


class FailedRead(Fault, frozen=True):
    key = "follow.not_checked"
    severity = Severity.UNKNOWN
    title = N_("Not checked in {name}")
    not_in_facts = ("name",)
    name: str
    evidence: str

    @property
    def about(self) -> str:
        return self.name


class NoNft(FailedRead, frozen=True):
    key = "follow.nftables_not_checked"
    title = N_("The nftables rules of {name} were not checked")
    advice: str
