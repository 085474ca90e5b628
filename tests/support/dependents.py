"""``python -m tests.support.dependents [EVERY]``: check that the problem of each example reaches its dependents.

The dependents come from the JSON of the objects, and not from the graph that is tested: an object depends on each
one whose name is a value in its spec or annotations. One object of each kind is asked about.
"""

import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

import time_machine

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.subject import PlaneSubject
from ko_tui.errors import KoError
from ko_tui.render.blocks import block_lines
from ko_tui.render.folding import folded
from ko_tui.render.lines import plain
from ko_tui.render.page import Page
from ko_tui.render.trace.command import render_trace
from ko_tui.render.why import render_why
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example, all_examples
from tests.unit.network.questions import check_its_subject
from tests.unit.outputs.recording import NOW

COLUMNS, ROWS = 80, 24
# Pods of the demo without a problem, which share neither node, Subnet nor Vpc.
_APART = ("default/web-1", "vpc2/tenant-a")
_PEERS = {"default/web-1": "default/server", "vpc2/tenant-a": "10.16.0.1"}


class Answer(NamedTuple):
    """Whether the first screen of a ``command`` is right. ``kind`` is "own", "dependent", "trace" or "unrelated"."""

    kind: str
    command: str
    is_right: bool


def answers(cluster: ChangedCluster, example: Example) -> Iterator[Answer]:
    """Apply an example, and yield the answers about its problem. A note has none."""
    example.change(cluster)
    model = Model(cluster.session)
    problem = next(
        each for each in check_its_subject(model, example).problems if isinstance(each, example.problem)
    )
    if problem.severity not in (Severity.CRITICAL, Severity.WARNING):
        return
    for kind, command in list(_questions(model, problem, example)):
        yield Answer(kind, command, _has_problem(cluster, command, problem) != (kind == "unrelated"))


def _questions(model: Model, problem: Problem, example: Example) -> Iterator[tuple[str, str]]:
    faulty = _faulty_object(model, problem)
    if faulty is None:
        if isinstance(problem.subject, PlaneSubject) and problem.severity is Severity.CRITICAL:
            yield from (("dependent", f"why {name}") for name in (_APART[0], "Subnet/ovn-default"))
        return
    yield "own", _why(faulty)
    dependents = list(_dependents(model, faulty))
    examples = {item.kind: item for item in sorted(dependents, key=lambda item: item.key in _APART)}
    yield from (("dependent", _why(item)) for item in examples.values())
    keys = {item.key for item in (faulty, *dependents) if isinstance(item, Pod)}
    if example.connection:
        yield "trace", f"trace {example.connection}"
    elif source := next((key for key in _APART if key in keys), None):
        yield "trace", f"trace {source} {_PEERS[source]} icmp"
    names = {faulty.key, *keys, *getattr(problem, "affected", ())}
    for pod in filter(None, (model.object(Pod, key) for key in reversed(_APART) if key not in names)):
        if pod.node not in problem.nodes:
            yield "unrelated", _why(pod)
            break


def _why(item: TypedObject) -> str:
    return f"why {item.key}" if isinstance(item, Pod) else f"why {item.kind}/{item.key}"


def _faulty_object(model: Model, problem: Problem) -> TypedObject | None:
    owner = problem.owner
    if owner and owner.kind in KINDS and owner.kind != "Namespace":
        return model.object(KINDS[owner.kind], owner.path)
    return model.object(KINDS["Node"], problem.subject.node) if problem.subject.node else None


def _dependents(model: Model, faulty: TypedObject) -> Iterator[TypedObject]:
    """Yield the objects that depend on one, also through others. Only its pods depend on a node."""
    if isinstance(faulty, Pod):
        services = model.objects(Service, faulty.namespace)
        yield from (
            each for each in services if each.selector and each.selector.items() <= faulty.labels.items()
        )
        return
    for kind in (Pod,) if faulty.kind == "Node" else (*KUBE_OVN_KINDS.values(), Pod):
        for item in read_or((), model.objects, kind):
            if kind.kind not in ("IP", faulty.kind) and faulty.name in _named(item, faulty.kind):
                yield item
                yield from () if kind is Pod else _dependents(model, item)


def _named(item: TypedObject, kind: str) -> Iterator[str]:
    """Yield the texts of an object that may name one of a kind."""
    if isinstance(item, Pod):
        fields = {"Node": item.node, "Subnet": item.ovn_annotation("logical_switch")}
        yield "" if item.host_network else fields.get(kind, "")
    else:
        yield from (text for field, text in _texts("", item.raw.spec) if _FIELDS.get(field) == kind)


_FIELDS = {
    "vpc": "Vpc",
    "vlan": "Vlan",
    "provider": "ProviderNetwork",
    "subnet": "Subnet",
    "externalSubnet": "Subnet",
    "vpcSubnet": "Subnet",
    "ovnEip": "OvnEip",
    "eip": "IptablesEIP",
    "natGwDp": "VpcNatGateway",
}


def _texts(name: str, value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for field, inner in value.items():
            yield from _texts(field, inner)
    elif isinstance(value, str):
        yield name, value


def _has_problem(cluster: ChangedCluster, command: str, problem: Problem) -> bool:
    """Return whether the first screen has the title of a problem, or of a finding that reports it in other words."""
    name, first, *words = command.split()
    query: Any = Why(first) if name == "why" else TraceQuery((first, *words))
    render: Any = render_why if name == "why" else render_trace
    try:
        with question():
            result = query.run(cluster.session)
    except KoError:
        return False
    lines = folded(list(block_lines(render(result, query, Page(COLUMNS)), lambda _: None)), COLUMNS)
    screen = "".join("".join(map(plain, lines[:ROWS])).split())
    own = finding_of(problem, "kube-system")
    titles = [
        finding.title
        for finding in result.findings
        if own.key in (finding.key, finding.facts.get("reason")) and finding.object in ("", own.object, first)
    ]
    others = result.view.other_problems if hasattr(result, "view") else ()
    related = [finding.title for finding in others if finding.key == own.key]
    return any("".join(title.split()) in screen for title in (own.title, *titles, *related))


def main(every: int = 1, first: int = 0) -> None:
    """Print each wrong answer, and the counts."""
    cluster = ChangedCluster(str(demo_path()))
    asked, right = Counter[str](), Counter[str]()
    with time_machine.travel(NOW, tick=False):
        for example in all_examples()[first::every]:
            for answer in answers(cluster, example):
                asked[answer.kind] += 1
                right[answer.kind] += answer.is_right
                if not answer.is_right:
                    print(f"{example}: {answer.kind}: {answer.command}", flush=True)
            cluster.undo()
    print(", ".join(f"{kind}: {right[kind]} of {count}" for kind, count in asked.items()))


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
