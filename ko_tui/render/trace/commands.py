"""The shell commands of a trace."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.catalog import text_for
from ko_tui.ovn.packet import DEFAULT_TTL, TCP_SYN, Protocol
from ko_tui.render.lines import (
    Line,
    section,
)
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.trace.model import TracePlan, TraceResult


def command_lines(result: TraceResult, *, next_steps: bool = True, commands: bool = True) -> list[Line]:
    """The ``commands`` that ran, and where to look now. To be pasted: never fold them.

    Without ``next_steps`` those that advise ``--why-not`` are left out. Where only the
    reply is lost, they are about it.
    """
    back = result.return_path
    decided = back.result if back is not None and back.why else result
    steps = [step for step in decided.whole.next_steps if next_steps or "--why-not" not in step]
    return [
        line
        for title, told in (("ui.commands", shell_commands(result) if commands else []), ("ui.next", steps))
        for line in section(text_for(title), ([(f"  {visible(command)}", "")] for command in told))
    ]


_KO_TRACE = (Protocol.ICMP, Protocol.TCP, Protocol.UDP)  # what kubectl ko traces


def shell_commands(result: TraceResult) -> list[str]:
    """Return lines for a shell: one that traces the same packet, then every command that ran."""
    back = result.return_path.result.parts if result.return_path is not None else ()
    runs = [run for part in (*result.parts, *back) for run in part.commands]
    runs += result.datapath.commands if result.datapath is not None else ()
    simulated = [shlex.join(part.plan.ovn_trace) for part in result.parts]
    same = [] if result.cluster else [trace_command(result.plan)]
    return [*same, *([run.kubectl() for run in runs] or simulated)]


def trace_command(plan: TracePlan) -> str:
    """Return ``kubectl ko trace ...`` for a packet, or ``ko-tui trace ...`` where kubectl ko has no words for it."""
    request = plan.request
    packet = plan.packet
    usual = replace(request, ttl=DEFAULT_TTL, tcp_flags=TCP_SYN, ct=(), src_ip="", src_mac="", src_port=0)
    if usual != request or packet.protocol not in _KO_TRACE or plan.source.kind not in ("pod", "node"):
        words = [word for word in shlex.split(request.line()) if word != "->"]
        return shlex.join(["ko-tui", "trace", *words])
    source = f"node//{plan.source.name}" if plan.source.kind == "node" else plan.source.key
    port = [str(packet.dst_port)] if packet.dst_port else []
    mac = [request.dst_mac] if request.dst_mac else []
    return shlex.join(["kubectl", "ko", "trace", source, packet.ip_dst, *mac, str(packet.protocol), *port])
