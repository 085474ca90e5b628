"""Name the rules whose effect does not show in the first packet of a connection and its reply."""

from collections.abc import Iterable

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import warning_note
from ko_tui.backend.model.rows import northbound_rows
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_if_available, read_or
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import abbreviate, tr
from ko_tui.util.regex import regex

_TABLES = ("ACL", "Logical_Router_Policy")
_COLUMNS = ("match", "action")
_CHANGING_FIELD = regex(r"(?<![\w$@.])!?(?:ct\.(?:new|est)|ct_state|tcp\.flags)\b")
_MAX_NAMED = 3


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
        return [_unread_rules(error)]
    return _findings(rule["match"] for rule in rules if _may_stop_later(rule, protocol))


def unread_meters(model: Model) -> list[Finding]:
    """Return a note if a QoS rule limits a rate. The sets of connections do not show which of them pass it."""
    rules = read_or((), _qos_rules, model)  # rules_for_later_packets reports a failure
    matches = sorted({rule["match"] for rule in rules if rule["bandwidth"]})
    title = tr(
        "Not checked: drops by the QoS meters for {matches}. Trace these connections.",
        matches=abbreviate(matches, _MAX_NAMED),
    )
    return [warning_note("meters_unread", title, matches=matches)] if matches else []


def _qos_rules(model: Model) -> Iterable[Row]:
    return read_if_available((), northbound_rows, model, "QoS", "match", "bandwidth")


def _unread_rules(error: UnreadError) -> Finding:
    title = tr("Not checked: the later packets of a connection. {why}", why=error.reason)
    return untyped_finding(Severity.UNKNOWN, "later_packets", title)


def _may_stop_later(rule: Row, protocol: Protocol | None) -> bool:
    fields = set(_CHANGING_FIELD.findall(rule["match"]))
    if protocol not in (None, Protocol.TCP):
        fields.discard("tcp.flags")
    return bool(fields - {"ct.est"} if rule["action"].startswith("allow") else fields)


def _findings(matches: Iterable[str]) -> list[Finding]:
    named = sorted(set(matches))
    title = tr(
        "Not checked: the later packets of a connection that match {matches}.",
        matches=abbreviate([f'"{match}"' for match in named], _MAX_NAMED),
    )
    return (
        [untyped_finding(Severity.UNKNOWN, "later_packets", title, facts={"matches": named})] if named else []
    )
