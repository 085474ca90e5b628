"""Check the subjects of the map, and assign their problems to its objects."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.kinds.base import ObjectT
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.crashes import run_check
from ko_tui.backend.model.facts import derived
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import cluster_findings, finding_of, noting_unread, unread_finding
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.ports import all_bindings, binding, known_bindings
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.invalid_rows import check_row_addresses
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.difference import Difference, differences_in
from ko_tui.backend.network.gateways.bfd import BfdProblem, BfdSession
from ko_tui.backend.network.gateways.routes import DeadRoute, OwnHop
from ko_tui.backend.network.gateways.vips import UnroutedVip
from ko_tui.backend.network.object_checks import TOPOLOGY
from ko_tui.backend.network.objects.readiness import Unready
from ko_tui.backend.network.objects.subject import CHECKED_KINDS
from ko_tui.backend.network.ports.rows import SharedAddress
from ko_tui.backend.network.ports.subject import Port
from ko_tui.backend.network.row_checks import check_rows_of
from ko_tui.backend.network.subnets.rows.expected import NETWORK_KINDS
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef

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
    problems: MapProblems = defaultdict(list)
    unknown: list[Finding] = []
    for add in (_add_differences, _add_invalid_rows, partial(_add_checked, unknown)):
        with noting_unread(unknown, "OVN_Northbound"):
            unknown += filter(None, [run_check(add, model, problems)])
    return MapChecks(problems, unknown)


def _add_checked(unknown: list[Finding], model: Model, problems: MapProblems) -> None:
    with noting_unread(unknown):
        all_bindings(model)
    ports = known_bindings(model)
    gateways = (port.name for port in ports.ports.values() if port.type == GATEWAY_PORT)
    names = [*gateways, *(min(owners) for owners in ports.conflicts.values())]
    result = check_subjects(model, map(Port.named, names), types=TOPOLOGY)
    unknown += (*result.crashes, *map(unread_finding, result.errors))
    for problem in result.problems:
        if place := _place_of(model, problem):
            finding = finding_of(problem, model.namespace)
            text = (
                finding.evidence if isinstance(problem, (DeadRoute, OwnHop, UnroutedVip)) else finding.title
            )
            if isinstance(problem, Unready):
                text = tr("{kind} is not ready: {reason}", kind=place[0], reason=problem.reason)
            problems[place].append(map_problem(problem.key, place[1], text, problem.severity))


def _place_of(model: Model, problem: Problem) -> tuple[str, str] | None:
    subject = problem.subject
    if subject.owner:
        return subject.owner.kind, subject.owner.path
    port = binding(model, subject.port) if isinstance(subject, (Port, BfdSession)) else None
    if port is None:
        return None
    if not isinstance(problem, (SharedAddress, BfdProblem)):
        return port.type, port.name
    name = next((each.name for each in datapaths(model.cluster).value if each.uuid == port.datapath), "")
    return "Vpc" if isinstance(problem, BfdProblem) else "Subnet", name


def _add_differences(model: Model, problems: MapProblems) -> None:
    """Add the rows that OVN lacks for each object, or has with other values."""
    kinds = sorted(CHECKED_KINDS.keys() & NETWORK_KINDS)
    subjects = [ObjectRef(kind, name) for kind in kinds for name in objects_by_name(model, KINDS[kind])]
    by_owner: dict[tuple[str, str], list[Difference]] = defaultdict(list)
    for difference in differences_in(check_rows_of(model, subjects).problems):
        by_owner[difference.owner.kind, difference.owner.path].append(difference)
    for (kind, name), differences in by_owner.items():
        for finding in cluster_findings(differences, {}, model.namespace):
            problems[kind, name].append(map_problem(finding.key, name, finding.evidence, finding.severity))


def _add_invalid_rows(model: Model, problems: MapProblems) -> None:
    for problem in check_row_addresses(model, NorthboundRows("", "")):
        if problem.owner and (owner := problem.owner.owner):
            fault = finding_of(problem, model.namespace)
            text = tr("{name}: {text}", name=fault.title, text=fault.evidence)
            problems[owner.kind, owner.path].append(map_problem(fault.key, owner.path, text))


def objects_by_name(model: Model, kind: type[ObjectT]) -> Mapping[str, ObjectT]:
    """Return the objects of a kind; none if a snapshot lacks it. Raises ClusterError."""
    try:
        return {item.name: item for item in model.objects(kind)}
    except UnreadError as error:
        if error.is_not_saved:
            return {}
        raise error.cause or error from None
