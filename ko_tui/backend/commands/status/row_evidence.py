"""What the northbound log, the events and the controller's log record about a difference."""

import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import EVENTS
from ko_tui.backend.model.facts.pod_events import last_network_event
from ko_tui.backend.model.facts.pod_messages import controller_errors, is_failed_attempt
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.session_state import Explanations, state_since_refresh
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.difference import Difference, northbound_history
from ko_tui.backend.network.objects.subject import kubectl_command
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import NULL
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import utc_time

MAX_EXPLAINED = 5  # findings for which the logs and events are searched
MAX_QUOTE = 200  # characters of a command or a log line
_OWN_WRITERS = ("", "ovn-northd")  # kube-ovn-controller gives its transactions no comment
_NAMED_MEMBERS = ("Logical_Switch_Port", "Logical_Router_Port", "Load_Balancer")


class _Evidence(NamedTuple):
    """The last write to what differs, and the last complaint about its owner."""

    written_at: float = 0.0
    command: str = ""
    complaint: str = ""
    is_retried: bool = False  # the complaint is the error of an attempt that the controller repeats
    has_history: bool = False


class LastWrite(Detail, frozen=True):
    """The time ``since`` which a row differs, and the ``command`` that wrote it by hand. Each is "" if unknown."""

    since: str
    command: str


class _KnownEvidence(Explanations[_Evidence]):
    """The evidence of each difference."""


def with_evidence(
    cluster: Cluster, findings: Sequence[Finding], differences: Sequence[Difference]
) -> list[Finding]:
    """Return the findings. The first few about differences get the evidence of their first difference."""
    state_since_refresh(cluster, _KnownEvidence).keep_only(item.identity for item in differences)
    faults = {(item.category, item.label, item.case): item for item in reversed(differences) if item.is_fault}
    explained: dict[Finding, Finding] = {}
    for finding in findings:
        fault = finding.fault
        if not isinstance(fault, Difference) or len(explained) >= MAX_EXPLAINED:
            continue
        if first := faults.get((fault.category, finding.object, fault.case)):
            explained[finding] = _add_evidence(cluster, finding, first)
    return [explained.get(finding, finding) for finding in findings]


def _add_evidence(cluster: Cluster, finding: Finding, difference: Difference) -> Finding:
    """Return a finding with its last write, and the controller's complaint."""
    read = partial(_read_evidence, cluster, difference)
    evidence = state_since_refresh(cluster, _KnownEvidence).of(difference.identity, read)
    edited_at = "" if evidence.command else difference.changed_at  # a later edit did not make a write by hand
    written_at = utc_time(evidence.written_at) if evidence.written_at else ""
    sentences = [finding.evidence]
    if written_at and written_at >= edited_at:
        sentences.append(
            tr("Written at {time} by {command}", time=written_at, command=evidence.command)
            if evidence.command
            else tr("Last written at {time}", time=written_at)
        )
    elif written_at:
        sentences.append(tr("Not written since its objects changed at {time}", time=edited_at))
    if evidence.complaint:
        sentences.append(evidence.complaint)
    write = LastWrite(written_at and max(written_at, edited_at), evidence.command)
    next_step = finding.next_step
    if (
        next_step
        and evidence.is_retried
        and difference.type in ("missing", "different")
        and written_at <= difference.changed_at
    ):
        next_step = _retry_advice(finding, difference.owner, is_certain=evidence.has_history)
    return replace(finding, evidence=join(". ", sentences), next_step=next_step).having(write)


def _retry_advice(finding: Finding, owner: ObjectRef, *, is_certain: bool) -> str:
    """Return the advice for a row that the controller fails to write. Without the history, the error may be old."""
    if not is_certain or owner.kind not in KINDS:
        return tr(
            "If that error still occurs, correct its cause. Otherwise: {advice}", advice=finding.next_step
        )
    return tr(
        "Correct the cause of that error. kube-ovn-controller retries automatically, so a restart does not "
        "help: {command}",
        command=kubectl_command("describe", owner.kind, owner.path),
    )


def _read_evidence(cluster: Cluster, difference: Difference) -> _Evidence:
    event = _event(cluster, difference)
    line = "" if event else _log_line(cluster, difference)
    complaint = tr("Log of kube-ovn-controller: {line}", line=_shortened(line)) if line else event
    # The log lacks the owner's deletion.
    history = None if difference.type == "unowned" else northbound_history(cluster)
    write = history and next(_writes(history, difference), None)
    evidence = _Evidence(complaint=complaint, is_retried=is_failed_attempt(line), has_history=bool(history))
    if not write:
        return evidence
    command = write.comment.removeprefix("ovn-nbctl: ")
    return evidence._replace(
        written_at=write.time, command="" if command in _OWN_WRITERS else _shortened(command)
    )


def _writes(history: History, difference: Difference) -> Iterator[Transaction]:
    """Yield the transactions that changed the member or column that differs, or deleted its row; the last first."""
    if difference.uuid:
        uuids = {difference.uuid}
    else:
        uuids = _rows_with(history, difference.table, difference.expected or difference.row)
    members = _member_texts(history, difference)
    needles = [uuid.encode() for uuid in uuids]
    for transaction in reversed(history.transactions):
        if any(needle in bytes(transaction.data) for needle in needles):
            changes = (
                bytes(change) for _, uuid, change in transaction.rows([difference.table]) if uuid in uuids
            )
            if any(_concerns(change, difference, members) for change in changes):
                yield transaction


def _concerns(change: bytes, difference: Difference, members: set[bytes]) -> bool:
    if not difference.uuid:
        return change == bytes(NULL)
    if difference.column and f'"{difference.column}":'.encode() not in change:
        return False
    return not members or any(member in change for member in members)


def _member_texts(history: History, difference: Difference) -> set[bytes]:
    """Return how the log spells the member that a set lacks or still has: as it is, or as the UUID of its row."""
    member = difference.expected or difference.actual
    if not (member and difference.uuid and difference.column) or difference.type == "different":
        return set()
    uuids = (uuid for table in _NAMED_MEMBERS for uuid in _rows_with(history, table, member))
    return {f'"{text}"'.encode() for text in (member, *uuids)}


def _rows_with(history: History, table: str, value: str) -> set[str]:
    """Return the UUIDs of the rows that ever had a string as the value of a column."""
    if not value:
        return set()
    needle = b'":"' + value.replace('"', '\\"').encode() + b'"'
    begin = history.begin.table(table)
    uuids = {uuid for uuid in begin if needle in begin.raw(uuid)}
    for transaction in history.transactions:
        if needle in bytes(transaction.data):
            uuids.update(uuid for _, uuid, change in transaction.rows([table]) if needle in bytes(change))
    return uuids


def _event(cluster: Cluster, difference: Difference) -> str:
    """Return the last warning event about the network of the owner, or "". Those of nodes are the kubelet's."""
    owner = difference.owner
    if owner.kind == "Pod":
        message = last_network_event(cluster, owner.path, since=difference.changed_at)
    else:
        message = _last_warning(cluster, owner) if owner.kind in KINDS and owner.kind != "Node" else ""
    return tr("Event: {message}", message=_shortened(message)) if message else ""


def _last_warning(cluster: Cluster, owner: ObjectRef) -> str:
    selector = f"involvedObject.name={owner.name},involvedObject.kind={owner.kind},type=Warning"
    events = read_or((), cluster.objects, EVENTS, namespace=owner.namespace or None, field_selector=selector)
    return max(events, key=lambda event: event.metadata.creation_timestamp).message if events else ""


def _log_line(cluster: Cluster, difference: Difference) -> str:
    """Return the last error in the controller's log that names the owner or the row, or ""."""
    owner = difference.owner
    names = {owner.path if owner.namespace else f"{owner.kind} {owner.name}"}
    if "." in difference.row and not difference.column:  # shorter names, such as "join", are also words
        names.add(difference.row)
    mentions = re.compile(rf"(?<![\w./-])({'|'.join(map(re.escape, names))})(?![\w./-])", re.IGNORECASE)
    errors = controller_errors(cluster)
    return next(
        (line for line in reversed(errors) if mentions.search(line.replace('"', "").replace("\\", ""))), ""
    )


def _shortened(text: str) -> str:
    return text if len(text) <= MAX_QUOTE else f"{text[:MAX_QUOTE]} ..."
