"""``ko-tui follow``: the real packets of a connection, counted at each place of their way."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.cli.messages import confirm, note
from ko_tui.cli.options import opened, refuse_read_only, refuse_saved, refuse_strict
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.model import TraceResult
    from ko_tui.backend.trace.request import TraceRequest

SUMMARY = """Count the real packets of a connection wherever they pass, and name the place where they are lost.
The arguments are those of trace. Exit status 0: packets arrive; 1: packets are lost or refused; 3: none was seen,
or cluster error."""
OPTIONS = {
    "words WORD...": "SOURCE DESTINATION [PROTOCOL] [PORT] [SETTING=VALUE ...]; for IPv6, family=6",
    "span --for SECONDS=0": "watch for so long at most; without it for 60 s, or 10 s when no packet comes",
    "--probe": "send a few packets as the source; needs --allow-write",
    "--json": "print JSON",
}


def trace_to_follow(session: Session, request: TraceRequest, cancel: Cancel) -> TraceResult:
    """Return the trace of the packets to follow; without stages where they cannot be traced."""
    from ko_tui.backend.follow.model import ANY_MAC
    from ko_tui.backend.trace.model import TraceResult
    from ko_tui.backend.trace.next_hop import NoDestinationMacError

    try:
        plan = session.plan(request)
    except NoDestinationMacError:  # real packets have one
        plan = session.plan(replace(request, dst_mac=ANY_MAC))
    try:
        return session.trace(plan, cancel=cancel)
    except ClusterError as error:
        return TraceResult.untraced(session, plan, error.what)


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.follow.packets import follow, require_sender_in_cluster
    from ko_tui.backend.trace.request import check_request, parse_words
    from ko_tui.cli.output import print_result
    from ko_tui.render.follow import follow_lines

    refuse_saved(args, "follow")
    refuse_strict(args, "A capture reads the payload of packets")
    if not 0 <= args.span <= 300:
        raise UsageError(tr("--for takes 1 to 300 seconds."), tr("{span} was given.", span=args.span))
    if args.probe:
        refuse_read_only(
            args,
            tr("follow --probe sends packets"),
            tr("Start it with --allow-write, or make the connection yourself and leave --probe out."),
        )
    request = check_request(parse_words(args.words))
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        result = trace_to_follow(session, replace(request, namespace=session.default_namespace), cancel)
        if args.probe:
            require_sender_in_cluster(result)
            effect = tr("Sends a few packets as {source}.", source=result.plan.source.key)
            confirm(effect, target=result.plan.source.key, given=args.yes)
        seconds = args.span or None
        ways = follow(session, result, probe=args.probe, seconds=seconds, cancel=cancel, on_text=note)
    print_result(args.json, lambda: [way.to_json() for way in ways], lambda: follow_lines(ways))
    if any(way.loss or way.refusal for way in ways):
        return 1
    return 0 if any(way.sent for way in ways) else 3
