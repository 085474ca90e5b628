"""All that ko-tui derives from the recorded flows and traces in a folder, as plain values."""

import io
import json
import lzma
from collections.abc import Callable, Iterator
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

import time_machine

from ko_tui.backend.model.flows.pipeline import build_pipelines
from ko_tui.cli.entry import main
from ko_tui.ovn import (
    DEMO,
    ConnectionSets,
    Simulator,
    explain_trace,
    load_database,
    parse_actions,
    parse_trace,
)
from ko_tui.ovn.explain.flow import explain_lines
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.to_json import flow_json, stage_json
from ko_tui.ovn.output.lflow_list import FlowStore
from ko_tui.ovn.simulate.simulator import simulate_in_network
from ko_tui.render.flows.pipeline import LogicalRules
from tests.support.folders import FIXTURES
from tests.support.invented_release import moved_database, moved_flows, moved_snapshot
from tests.support.recorded_traces import asked, member
from tests.unit.outputs.recording import NOW

type Answers = Iterator[tuple[str, Any]]

COMMANDS = {
    "delivered": "default/client default/server icmp",
    "blocked": "default/server prod/api tcp 80 --why-not",
    "allowed": "default/client prod/api tcp 80 --ovs",
    "security group": "default/server prod/db-0 tcp 80",
    "Service": "default/client svc/default/web tcp 80",
    "hairpin": "default/web-1 svc/default/web tcp 80 --backend default/web-1",
    "no endpoints": "default/client svc/default/empty tcp 80",
    "routed": "default/client default/dhcp-pod icmp",
    "IPv6": "default/client node/kube-ovn-worker2 icmp family=6",
    "NAT": "default/dhcp-pod 8.8.8.8 udp 53",
    "misrouted": "default/web-0 svc/kube-system/kube-dns udp 53",
    "port security": "prod/db-0 default/server icmp src-ip=10.16.0.99",
    "no route": "vpc2/tenant-a 8.8.8.8 icmp",
}


def write_inputs(folder: Path, *, is_moved: bool) -> None:
    """Write the recordings of OVN 25.03 into a new folder, as they are or as the invented release has them."""
    move: Callable[[str], str] = moved_flows if is_moved else str
    database = member("25.03.3", "ovnsb.db")
    runs = map(json.loads, member("25.03.3", "traces.jsonl").splitlines())
    folder.mkdir()
    (folder / "sb.db").write_bytes(moved_database(database) if is_moved else database)
    (folder / "demo.kosnap").write_bytes(moved_snapshot(DEMO) if is_moved else DEMO.read_bytes())
    (folder / "runs.json").write_text(json.dumps([run | {"stdout": move(run["stdout"])} for run in runs]))
    flows = lzma.decompress((FIXTURES / "flows" / "25.03.3-uuid.xz").read_bytes()).decode()
    (folder / "flows.txt").write_text(move(flows))


def answers(folder: Path) -> str:
    """Return the answers of each part, as JSON."""
    with time_machine.travel(NOW, tick=False):
        found = {name: dict(part(folder)) for name, part in PARTS.items()}
    return json.dumps(found, default=str).replace(str(folder), "")


def _runs(folder: Path) -> list[dict[str, Any]]:
    return [run for run in json.loads((folder / "runs.json").read_text()) if not run["exit_code"]]


def _parsed(folder: Path) -> Answers:
    stages = {}  # most occur in many traces
    for run in _runs(folder):
        explained = explain_trace(parse_trace(run["stdout"]))
        for stage in explained.stages:
            stages.setdefault(f"{stage.stage.uuid} {stage.effect.text}", stage)
        effects = [(stage.effect.key, stage.changed) for stage in explained.stages]
        hops = [hop.note for hop in explained.hops]
        yield run["id"], [explained.headline, explained.decided, explained.notes, hops, effects]
    yield from ((name, stage_json(stage)) for name, stage in stages.items())


def _simulated(folder: Path) -> Answers:
    simulator = Simulator(load_database(folder / "sb.db"))
    for run in _runs(folder):
        plain = simulator.run(*asked(run["argv"]))
        for name, simulation in (
            ("", plain),
            (" on nodes", simulate_in_network(simulator, plain, begins=True)),
        ):
            if simulation and not simulation.failed:
                ends = [(end.verdict, end.reason, end.port) for end in simulation.tree().outcomes]
                yield run["id"] + name, [ends, [_visit(stage) for stage in simulation.stages()]]


def _visit(stage: ExplainedStage) -> object:
    has_next_hop = stage.stage.name in ("lr_in_policy", "lr_in_arp_resolve")
    packet = {name: value for name, value in stage.packet.items() if has_next_hop or "reg" not in name}
    return stage.stage.uuid, stage.stage.actions, packet


def _flows(folder: Path) -> Answers:
    text = (folder / "flows.txt").read_text()
    with_registers = (line for line in text.splitlines() if "reg" in line or "next(" in line)
    lines = {line[line.index("table=") :]: None for line in with_registers}
    for number, flow in enumerate(explain_lines("\n".join(lines))):
        yield f"flow {number}", flow_json(flow)
    store = FlowStore()
    store.feed(text.encode())
    for datapath in ("ovn-default", "ovn-cluster"):
        pipelines = build_pipelines(store.stages(datapath))
        for table in pipelines.tables:
            rows = [[LogicalRules(pipelines).row(rule) for rule in group.rules] for group in table.groups]
            yield f"{datapath} {table.stage}", repr(rows)
        for stage in store.stages(datapath):  # the last tables exist only in the longer pipeline
            parse_actions("next;", version=pipelines.version, table=max(stage.table - 1, 0))


def _sets(folder: Path) -> Answers:
    sets = ConnectionSets(Simulator(load_database(folder / "demo.kosnap")))
    evaluation = sets.evaluate()
    for number, ending in enumerate(evaluation.endings.of(evaluation.covered)):
        count = sets.space.count(evaluation.endings.where(ending.__eq__).packets)
        flow = ending.flow and (ending.flow.uuid, ending.flow.denies)
        yield str(number), [ending.fate, flow, ending.port, repr(ending.route), ending.snat, count]


def _commands(folder: Path) -> Answers:
    for name, words in COMMANDS.items():
        with redirect_stdout(io.StringIO()) as out, redirect_stderr(io.StringIO()) as err:
            status = main(["--snapshot", str(folder / "demo.kosnap"), "trace", *words.split(), "--json"])
        yield name, {"status": status, "errors": err.getvalue(), **json.loads(out.getvalue() or "{}")}


PARTS = {"parsed": _parsed, "simulated": _simulated, "flows": _flows, "sets": _sets, "commands": _commands}
