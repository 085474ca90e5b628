"""Check the subjects of the map, and assign their problems to its objects."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ko_tui.backend.access.kinds.base import ObjectT
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.facts.nat import gateway_node
from ko_tui.backend.model.facts.ports import all_bindings, binding, known_bindings
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import (
    add_unread,
    cluster_findings,
    noting_unread,
)
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectAudit
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.control_plane.invalid_rows import InvalidAddress
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.gateways.bfd import BfdProblem, BfdSession
from ko_tui.backend.network.gateways.routes import DeadRoute, OwnHop
from ko_tui.backend.network.gateways.vips import UnroutedVip
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.object_checks import TOPOLOGY
from ko_tui.backend.network.objects.readiness import Unready
from ko_tui.backend.network.objects.subject import CHECKED_KINDS, Outlier
from ko_tui.backend.network.ports.rows import SharedAddress
from ko_tui.backend.network.ports.subject import Port
from ko_tui.backend.network.row_checks import network_subjects
from ko_tui.texts.i18n import tr

MapProblems = dict[tuple[str, str], list[Finding]]
"""By the kind and the name of an object. A gateway port has the kind GATEWAY_PORT."""
GATEWAY_PORT = "chassisredirect"


def map_problem(key: str, name: str, text: str, severity: Severity = Severity.WARNING) -> Finding:
    """Return a problem of the object ``name``. The map has room for one line, so it has only a title."""
    return Finding(severity, key, text, object=name)


class MapChecks(NamedTuple):
    problems: MapProblems
    unknown: list[Finding]


@derived
def check_map(model: Model) -> MapChecks:
    """Return the problems of the objects, and what could not be checked."""
    unknown: list[Finding] = []
    with noting_unread(unknown):
        all_bindings(model)
    result = check_subjects(model, _subjects(model), types=(*TOPOLOGY, Outlier, NorthboundRows))
    for error in result.errors:
        if error.withholds_verdict:
            add_unread(unknown, error)
    groups = defaultdict(list)
    for problem in result.problems:
        if place := _place_of(model, problem):
            groups[place, problem.group if isinstance(problem, Difference) else problem].append(problem)
    problems: MapProblems = defaultdict(list)
    for (place, _), group in groups.items():
        (finding,) = cluster_findings(group, {}, model.namespace)
        problems[place].append(map_problem(finding.key, place[1], _line(group[0], finding), finding.severity))
    return MapChecks(problems, [*unknown, *result.crashes, *doubts(model.cluster)])


def _subjects(model: Model) -> Iterator[Subject]:
    ports = known_bindings(model)
    for port in (port for port in ports.ports.values() if port.type == GATEWAY_PORT):
        yield Port.named(port.name)
        if node := read_or("", gateway_node, model, port.name.removeprefix("cr-")):
            yield NodeSubject.named(node)
    yield from (Port.named(min(owners)) for owners in ports.conflicts.values())
    for kind in CHECKED_KINDS.values():
        yield from map(ObjectAudit.of, read_or((), model.objects, kind))  # its status reports a failure
    if not model.cluster.is_past:  # the objects are those of today
        yield from network_subjects(model)


def _line(problem: Problem, finding: Finding) -> str:
    """Return the text of a problem below its object."""
    if isinstance(problem, Unready):
        return tr("{kind} is not ready: {reason}", kind=problem.subject.kind, reason=problem.reason)
    if isinstance(problem, InvalidAddress):
        return tr("{name}: {text}", name=finding.title, text=finding.evidence)
    return (
        finding.evidence
        if isinstance(problem, (Difference, DeadRoute, OwnHop, UnroutedVip))
        else finding.title
    )


def _place_of(model: Model, problem: Problem) -> tuple[str, str] | None:
    subject = problem.subject
    if owner := problem.owner:
        owner = owner if owner.kind in KINDS else owner.owner or owner
        return owner.kind, owner.path
    port = binding(model, subject.port) if isinstance(subject, (Port, BfdSession)) else None
    if port is None:
        return None
    if not isinstance(problem, (SharedAddress, BfdProblem)):
        return port.type, port.name
    name = next((each.name for each in datapaths(model.cluster).value if each.uuid == port.datapath), "")
    return "Vpc" if isinstance(problem, BfdProblem) else "Subnet", name


def objects_by_name(model: Model, kind: type[ObjectT]) -> Mapping[str, ObjectT]:
    """Return the objects of a kind; none if a snapshot lacks it. Raises ClusterError, also if it lacks subnets."""
    try:
        return {item.name: item for item in model.objects(kind)}
    except UnreadError as error:
        if error.is_not_saved and kind.kind != "Subnet":
            return {}
        raise error.cause or error from None
