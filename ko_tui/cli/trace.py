"""``ko-tui trace``: a packet traced and explained on the terminal."""

from __future__ import annotations

import argparse
import shlex
import time
from importlib import import_module
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.backend.trace.request import OUTPUT_FORMS, SETTINGS
from ko_tui.cli.options import AT, CONTINUE_IN, Options, note_ping, opened
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster
    from ko_tui.backend.session import Session
    from ko_tui.backend.trace.model import ReturnPath, TracePlan, TraceResult
    from ko_tui.backend.trace.ofproto_model import DatapathTrace
    from ko_tui.backend.trace.request import PacketSetting, TraceRequest


SUMMARY = """Trace a packet through OVN and explain every stage.
The arguments are those of kubectl ko trace; a destination may also be svc/NAMESPACE/NAME[:PORT], a pod or a node.
Exit status 0: delivered, or leaves OVN; 1: dropped, reply lost, or a difference by --ovs or --compare;
2: invalid request; 3: unknown, or a cluster error."""
TOOL = "ovn-trace"
LATER = (
    "ko_tui.backend.trace.plan",
    "ko_tui.backend.trace.whole",
    "ko_tui.cli.output",
    "ko_tui.render.trace.stages",
)
"""Modules that are imported while the cluster responds."""


def _setting(setting: PacketSetting) -> str:
    """Return how the option of a packet's setting is written."""
    names = f"{setting.name} --{setting.option}" + (" --lb-dst" if setting.name == "backend" else "")
    value = f"{{{','.join(setting.choices)}}}" if setting.choices else "VALUE"
    return f"{names} {value}" + ("..." if setting.name == "ct" else "")


OPTIONS: Options = {
    "words? WORD...": "SOURCE DESTINATION [MAC] [PROTOCOL] [PORT]; ttl=1 is the same as --ttl 1",
    "packet": {
        **{_setting(setting): setting.words("help") for setting in SETTINGS},
    },
    "output and engine": {
        "-v --verbose": "also print each stage and the commands that ran",
        "--json": "print JSON (docs/trace-json.md)",
        "--raw": "print the raw output of ovn-trace, and with --ovs of ofproto/trace",
        "--summary": "print the summary form of ovn-trace: as pseudo-code",
        "--minimal": "print the minimal form of ovn-trace: only actions that have an effect",
        "--detailed": "print the detailed form of ovn-trace: the same as --raw",
        "--all": "print all three output forms of ovn-trace",
        "--ovs": "compare with ofproto/trace on each node of the path; exit 1 if they differ",
        "--objects": "name the object behind each flow (reads the databases)",
        "--why-not": "for a drop: list the flows that came closest to matching",
        **CONTINUE_IN,
        **AT,
        "--reply": "trace the reply instead of the request",
        "--one-way": "do not check the return path",
        "--compare PACKET": "trace a second packet, such as 'default/other svc/web tcp 80', and show where they "
        "diverge (exit 1)",
        "--plan": "print the packet and the commands without running them",
    },
    "offline, on a saved SB database": {
        "--datapath DATAPATH": "the switch or router where the packet enters",
        "--microflow MICROFLOW=None": "the packet, in ovn-trace syntax",
        "--batch FILE": "file with one JSON request per line; - is standard input",
        "--format {explained,json,ovn-trace}": "",
    },
}


def run(args: argparse.Namespace) -> int:
    offline = args.batch or args.microflow is not None
    views = tuple(
        view for view in OUTPUT_FORMS if args.all or getattr(args, view)
    )  # as ovn-trace prints them
    option = "all" if args.all else "".join(views[-1:])
    if views and (args.json or args.compare):
        raise UsageError(
            tr("--json has its own format.") if args.json else tr("--compare has its own format."),
            tr("Omit --{views}.", views=option),
        )
    if views == ("detailed",):
        args.raw = True
        views = ()
    if views and (offline or args.engine in ("local", "both") or args.snapshot or args.demo):
        raise UsageError(
            tr("--{views} needs ovn-trace, and this packet is traced by ko-tui.", views=option),
            tr("--raw prints the trace in its detailed form."),
        )
    if args.ovs and offline:
        raise UsageError(
            tr("--ovs needs the live Open vSwitch of the nodes."),
            tr("Name its source and destination instead."),
        )
    if args.continue_in and offline:
        raise UsageError(
            tr("--continue-in does not work with --microflow and --batch."),
            tr("Name its source and destination instead."),
        )
    if offline:
        from ko_tui.cli.trace_offline import run_offline

        return run_offline(args)
    from ko_tui.backend.cluster.southbound import read_ahead
    from ko_tui.backend.trace.request import check_request

    request = replace(request_of(args), views=views)
    check_request(request)
    with opened(args) as session:
        if session.live and not args.plan:
            import_module("ko_tui.backend.kube.lists")  # what sends the first request comes first
            session.read_ahead = session.pool.submit(read_ahead, session)
            session.pool.submit(lambda: [*map(import_module, LATER)])
        session.explains_stages = bool(
            args.verbose or args.objects or args.json or args.compare or args.format
        )
        if request.namespace == "":
            request = replace(request, namespace=session.default_namespace)
        try:
            plan = session.plan(request)
        except KoError as error:
            if error.reason and args.json:  # no packet is sent, and that is the diagnosis
                from ko_tui.cli.output import print_json

                verdict = "dropped" if error.exit_code == 1 else "unknown"
                print_json({"verdict": verdict, "reason": error.reason, "headline": error.what})
            raise
        if args.plan:
            _print_plan(session, plan)
            return 0
        note_ping(session, plan.request, plan.destination)
        result = session.trace(plan)
        if args.compare:
            return _compared(args, session, result)
        if args.reply:
            result = session.trace_reply(result, views=views)
        if args.objects:
            for where, part in session.places(result):
                stages = part.explained.stages
                objects = where.objects([stage.stage.uuid for stage in stages if stage.stage.uuid])
                for stage in stages:
                    if stage.stage.uuid in objects:
                        stage.objects = [objects[stage.stage.uuid]]
        if args.ovs:
            where, part = session.places(result)[0]
            result = _by_nodes(result, where.datapath(part))
        return show(args, session, result)


def _by_nodes(result: TraceResult, datapath: DatapathTrace) -> TraceResult:
    from ko_tui.backend.cluster.packet_findings import packet_finding
    from ko_tui.ovn.output.trace_model import Verdict

    last = datapath.passes[-1]
    diagnosis = result.packet_diagnosis
    if datapath.findings:
        verdict = Verdict.DROPPED if last.end == "dropped" else Verdict.UNKNOWN
        diagnosis = diagnosis.preceded_by(
            packet_finding("node_differs", verdict, node=last.node, ends=last.end_text)
        )
    return replace(result, datapath=datapath, packet_diagnosis=diagnosis)


def _decided(session: Session, result: TraceResult) -> tuple[Cluster, TraceResult]:
    """Return the last packet of a result: that of the reply where only this one is lost."""
    back = result.return_path
    return session.places(back.result if back is not None and back.why else result)[-1]


def _way_back(args: argparse.Namespace, session: Session, result: TraceResult) -> ReturnPath | None:
    """Whether the answer comes back is looked at unasked where that takes little; an error there takes nothing away."""

    if args.reply or args.one_way or not result.is_cheap:
        return None
    try:
        return session.return_path(result)
    except KoError:
        return None


def _print_plan(session: Session, plan: TracePlan) -> None:
    from ko_tui.backend.cluster.runner import kubectl_line
    from ko_tui.cli.output import print_lines
    from ko_tui.render.trace.commands import trace_command
    from ko_tui.render.trace.plan import packet_lines

    argv = plan.ovn_trace
    command = kubectl_line(session.leader("sb").pod, argv) if session.live else shlex.join(argv)
    print_lines([[(visible(plan.request.line()), "strong")], *packet_lines(plan)])
    print_lines([[(visible(line), "dim")] for line in (trace_command(plan), command)], fold=False)


def _compared(args: argparse.Namespace, session: Session, result: TraceResult) -> int:
    from ko_tui.backend.trace.request import parse_other
    from ko_tui.cli.output import print_comparison

    own = result.plan.request
    request = parse_other(args.compare, own)
    other = session.trace(session.plan(request))
    packets = (own.line(), request.line())
    return print_comparison(packets, result.whole, other.whole, as_json=args.json)


def request_of(args: argparse.Namespace) -> TraceRequest:
    """The request that the arguments make. Raises UsageError."""
    from ko_tui.backend.trace.request import GRAMMAR, parse_line, parse_words, with_settings

    if not args.words:
        raise UsageError(
            tr("Missing source and destination. Usage: {grammar}", grammar=GRAMMAR),
            tr("For example: default/client 10.96.0.10 udp 53."),
        )
    namespace = args.namespace
    words = args.words
    request = (
        parse_line(words[0], namespace=namespace)
        if len(words) == 1
        else parse_words(words, namespace=namespace)
    )
    # An option that was not given leaves what the line says.
    texts = {setting.name: getattr(args, setting.name) for setting in SETTINGS}
    return with_settings(request, texts | {"ct": ";".join(args.ct)})


def show(args: argparse.Namespace, session: Session, result: TraceResult) -> int:
    """Print a result in the form asked for; gives the exit status."""
    from ko_tui.cli.output import exit_status, print_json

    explained = result.whole
    if result.plan.request.views:
        if not result.printed:
            raise ClusterError(explained.notes[-1], tr("--raw prints the trace in its detailed form."))
        _print_raw(result, [part.printed for part in result.parts])
    elif args.raw or args.format == "ovn-trace":
        _print_raw(result, [part.explained.trace.text for part in result.parts])
    elif args.json or args.format == "json":
        from ko_tui.backend.trace.to_json import trace_json

        result = replace(result, return_path=_way_back(args, session, result))
        made = trace_json(result, session.info, time.time())
        if args.why_not:
            from ko_tui.backend.trace.replay import replay_trace, why_not_json

            with replay_trace(*_decided(session, result)) as replay:
                made["why_not"] = why_not_json(replay)
        print_json(made)
    else:
        result = _print(args, session, result)
    if result.datapath is not None and result.datapath.findings:
        return 1
    return exit_status([result.works])


def _print_raw(result: TraceResult, texts: list[str]) -> None:
    """Print the output of ovn-trace, and that of ofproto/trace."""
    from ko_tui.cli.output import print_tool_output

    for text in [*texts, *([f"\n{result.datapath.text}"] if result.datapath is not None else [])]:
        print_tool_output(text)


def _print(args: argparse.Namespace, session: Session, result: TraceResult) -> TraceResult:
    """Print a result in words, and return it with the trace of its reply."""
    from ko_tui.cli.output import layout_width, print_lines
    from ko_tui.render.lines import BLANK
    from ko_tui.render.openflow import datapath_lines
    from ko_tui.render.trace.commands import command_lines
    from ko_tui.render.trace.stages import path_lines
    from ko_tui.render.trace.verdict import entry_point_lines, note_lines, return_path_piece, verdict_line

    explained = result.whole
    result = replace(result, return_path=(back := _way_back(args, session, result)))
    print_lines([verdict_line(explained, back), *([[return_path_piece(back)]] if back else [])])
    is_long = args.verbose or args.objects
    path = path_lines(explained, layout_width(), verbose=is_long)
    print_lines([*entry_point_lines(result), *note_lines(explained), *path])
    if result.datapath is not None:
        print_lines([BLANK, *datapath_lines(result.datapath, everything=False)])
    print_lines([[(visible(tr(difference)), "warn")] for difference in result.differences])
    steps = command_lines(result, next_steps=not args.why_not, commands=is_long)
    print_lines(steps if is_long else steps[1:], fold=False)
    if not is_long:
        more = tr("-v also prints the {count} stages and the commands.", count=len(explained.stages))
        print_lines([[(more, "dim")]])
    if args.why_not:
        from ko_tui.backend.trace.replay import replay_trace
        from ko_tui.render.trace.why_not import why_not_lines

        with replay_trace(*_decided(session, result)) as replay:
            print_lines([BLANK, *why_not_lines(replay)])
    return result
