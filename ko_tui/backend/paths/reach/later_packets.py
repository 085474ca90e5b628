"""Name the rules whose effect does not show in the first packet of a connection and its reply."""

from collections.abc import Iterable

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import northbound_rows
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_if_available, read_or
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_, abbreviate, tr
from ko_tui.util.regex import regex

_TABLES = ("ACL", "Logical_Router_Policy")
_COLUMNS = ("match", "action")
_CHANGING_FIELD = regex(r"(?<![\w$@.])!?(?:ct\.(?:new|est)|ct_state|tcp\.flags)\b")
_MAX_NAMED = 3


class LaterPackets(Fault, frozen=True):
    key = "later_packets"
    severity = Severity.UNKNOWN


class RulesUnread(LaterPackets, TextOnly, frozen=True):
    title = N_("Not checked: the later packets of a connection. {why}")
    why: str


class RulesMayStop(LaterPackets, frozen=True):
    matches: list[str]

    @property
    def title(self) -> str:
        named = abbreviate([f'"{match}"' for match in self.matches], _MAX_NAMED)
        return tr("Not checked: the later packets of a connection that match {matches}.", matches=named)


class LaterPacketsWarning(LaterPackets, frozen=True):
    """One of the other variants, as the note of a trace."""

    severity = Severity.WARNING
    title: str


class MetersUnread(Fault, frozen=True):
    key = "meters_unread"
    matches: list[str]

    @property
    def title(self) -> str:
        named = abbreviate(self.matches, _MAX_NAMED)
        return tr(
            "Not checked: drops by the QoS meters for {matches}. Trace these connections.", matches=named
        )


def rules_for_later_packets(model: Model, protocol: Protocol | None) -> list[Finding]:
    """Return a finding if a rule may stop the later packets of a protocol, or with None of any.

    A failed read of these or of the QoS rules is such a finding too.
    """
    try:
        _qos_rules(model)
        rules = [
            rule
            for table in _TABLES
            for rule in read_if_available((), northbound_rows, model, table, *_COLUMNS)
        ]
    except UnreadError as error:
        return [Finding.of(RulesUnread(error.reason))]
    matches = sorted({rule["match"] for rule in rules if _may_stop_later(rule, protocol)})
    return [Finding.of(RulesMayStop(matches))] if matches else []


def unread_meters(model: Model) -> list[Finding]:
    """Return a note if a QoS rule limits a rate. The sets of connections do not show which of them pass it."""
    rules = read_or((), _qos_rules, model)  # rules_for_later_packets reports a failure
    matches = sorted({rule["match"] for rule in rules if rule["bandwidth"]})
    return [Finding.of(MetersUnread(matches))] if matches else []


def _qos_rules(model: Model) -> Iterable[Row]:
    return read_if_available((), northbound_rows, model, "QoS", "match", "bandwidth")


def _may_stop_later(rule: Row, protocol: Protocol | None) -> bool:
    fields = set(_CHANGING_FIELD.findall(rule["match"]))
    if protocol not in (None, Protocol.TCP):
        fields.discard("tcp.flags")
    return bool(fields - {"ct.est"} if rule["action"].startswith("allow") else fields)
