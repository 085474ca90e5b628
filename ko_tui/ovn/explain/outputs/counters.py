"""Explain counters: ``dpctl/show``, ``coverage/show`` and ``conntrack -S``.

Their totals reach back to the start of the kernel or the daemon. The meanings are in texts/counters.toml.
"""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.output.kernel_statistics import (
    COUNTED_BY_FLOWS,
    CoverageCounter,
    DatapathPort,
    DatapathStatistics,
    parse_conntrack_statistics,
    parse_coverage,
    parse_datapaths,
    table_full_drops,
)
from ko_tui.texts.catalog import find_text, has_text, text_for
from ko_tui.texts.i18n import join, tr

_TUNNELS = ("geneve", "vxlan", "stt", "gre")
_OWN_PORTS = ("internal", "tap")  # a bridge's own interface is often down, and then drops what is flooded
_OWN_PORT_LOSSES = ("tx_errors",)
_PORT_LOSSES = ("rx_errors", "rx_dropped", "tx_errors", "tx_dropped")
_CONNTRACK_PROBLEMS = ("drop", "early_drop", "insert_failed", "chaintoolong")
_CONNTRACK_ROUTINE = ("invalid", "error", "clash_resolve", "search_restart")
_CONNTRACK_COLUMNS = {"icmp_error": "error", "clashres": "clash_resolve", "chainlength": "chaintoolong"}


def explain_datapaths(output: ToolOutput) -> ExplainedState | None:
    """Explain ``dpctl/show``, with or without ``-s``. Return None if it has no datapath."""
    datapaths = parse_datapaths(output.text)
    if not datapaths:
        return None
    return ExplainedState(
        join(" ", map(_datapath_summary, datapaths)),
        [problem for datapath in datapaths for problem in _datapath_problems(datapath)],
        [row for datapath in datapaths for row in _datapath_rows(datapath)],
    )


def _datapath_summary(datapath: DatapathStatistics) -> str:
    if datapath.in_kernel:
        return tr("Kernel datapath {name}; ports: {count}.", name=datapath.name, count=len(datapath.ports))
    return tr("Userspace datapath {name}; ports: {count}.", name=datapath.name, count=len(datapath.ports))


def _datapath_problems(datapath: DatapathStatistics) -> Iterator[str]:
    # In userspace, "lost" also counts the packets that are passed to ovn-controller.
    if datapath.in_kernel and (lost := datapath.lookups.get("lost")):
        yield _entry(f"lost {lost:,}", "datapath.lost")
    for port in datapath.ports:
        losses = _OWN_PORT_LOSSES if port.kind in _OWN_PORTS else _PORT_LOSSES
        for name in losses:
            if count := port.counters.get(name):
                yield _entry(f"{port.name} {name} {count:,}", f"port.{name}", port=port.name)


def _datapath_rows(datapath: DatapathStatistics) -> Iterator[str]:
    if {"hit", "missed"} <= datapath.lookups.keys():
        yield tr(
            "Lookups: {hit:,} found a cached flow, {missed:,} went to ovs-vswitchd, like each flow's first packet.",
            hit=datapath.lookups["hit"],
            missed=datapath.lookups["missed"],
        )
    yield from (_port_row(port, in_kernel=datapath.in_kernel) for port in datapath.ports)


def _port_row(port: DatapathPort, *, in_kernel: bool) -> str:
    if in_kernel and port.kind in _TUNNELS:
        return tr(
            "{name}: all {kind} tunnels. Only the device has their state and counters: ip -s link show {name}",
            name=port.name,
            kind=port.kind,
        )
    if {"rx_packets", "tx_packets"} <= port.counters.keys():
        return tr(
            "{name}: {received:,} packets received, {sent:,} sent",
            name=port.name,
            received=port.counters["rx_packets"],
            sent=port.counters["tx_packets"],
        )
    return f"{port.name} ({port.kind})" if port.kind else port.name


def explain_coverage(output: ToolOutput) -> ExplainedState | None:
    """Explain ``coverage/show``. An event is a problem only if it has happened in the last minute."""
    counters = parse_coverage(output.text)
    if not counters:
        return None
    problems = []
    rows = []
    for counter in sorted(counters, key=lambda counter: -counter.per_second):
        if not counter.total or not (meaning := _coverage_meaning(counter.name)):
            continue
        line = join(": ", (_coverage_figures(counter), meaning))
        if counter.per_second and counter.name not in COUNTED_BY_FLOWS:
            problems.append(_with_next_step(line, f"coverage.{counter.name}"))
        else:
            rows.append(line)
    summary = tr(
        "Event counters: {count}; showing drops or overload in the last minute: {recent}.",
        count=len(counters),
        recent=len(problems),
    )
    return ExplainedState(summary, problems, rows)


def _coverage_meaning(name: str) -> str:
    """Return what a counter of drops or overload means; "" for one that counts normal work."""
    if meaning := find_text(f"counters.coverage.{name}.means"):
        return meaning
    if name.startswith(("datapath_drop_", "drop_action_")):
        return section_text("outcomes", name) or tr("Open vSwitch dropped packets.")
    return ""


def _coverage_figures(counter: CoverageCounter) -> str:
    if counter.per_second:
        return tr(
            "{name} {total:,}, now {rate:g}/s",
            name=counter.name,
            total=counter.total,
            rate=counter.per_second,
        )
    return tr("{name} {total:,}, none in the last minute", name=counter.name, total=counter.total)


def explain_conntrack_statistics(output: ToolOutput) -> ExplainedState | None:
    """Explain ``conntrack -S`` or /proc/net/stat/nf_conntrack. Return None if it has no counters."""
    printed = parse_conntrack_statistics(output.text)
    if "drop" not in printed:
        return None
    counts = {_CONNTRACK_COLUMNS.get(name, name): count for name, count in printed.items()}
    shown = counts | {"drop": counts["drop"] if table_full_drops(counts) else 0}

    def entries(names: tuple[str, ...]) -> list[str]:
        return [_entry(f"{name} {counts[name]:,}", f"conntrack.{name}") for name in names if shown.get(name)]

    summary = tr("Conntrack, all CPUs since boot; dropped packets: {count:,}.", count=counts["drop"])
    return ExplainedState(summary, entries(_CONNTRACK_PROBLEMS), entries(_CONNTRACK_ROUTINE))


def _entry(figures: str, key: str, **values: str) -> str:
    line = join(": ", (figures, text_for(f"counters.{key}.means")))
    return _with_next_step(line, key, **values)


def _with_next_step(line: str, key: str, **values: str) -> str:
    if not has_text(f"counters.{key}.next"):
        return line
    return join("\n", (line, tr("Next: {text}", text=text_for(f"counters.{key}.next", **values))))
