"""Render the rules that drop packets now, one in each row."""

from collections.abc import Mapping

from ko_tui.ovn.reason import Reason
from ko_tui.render.cells import short_hosts
from ko_tui.render.flows.traffic import rate_text
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece
from ko_tui.render.sparkline import sparkline
from ko_tui.render.status.signs import sign
from ko_tui.render.status.times import age_text, clock_time
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.drops.counters import RuleDrops
lazy from ko_tui.backend.commands.drops.details import DroppedTraffic
lazy from ko_tui.backend.commands.status.drops import CurrentDrops, DropTrend

_RATE = 7  # cells
_WIDE = 100


def drop_rows(drops: CurrentDrops, width: int) -> list[Line]:
    """Return a row for each listed rule."""
    hosts = short_hosts({trend.drops.node for trend, _ in drops.listed}, width // 7)
    has_rates = any(trend.drops.per_second is not None for trend, _ in drops.listed)
    return [
        [_sign(trend), *(_rate(trend, width) if has_rates else [(" ", "")]), *_rule(trend, traffic, hosts)]
        for trend, traffic in drops.listed
    ]


def _rate(trend: DropTrend, width: int) -> Line:
    bars = 12 if width >= _WIDE else 4
    rate = rate_text(trend.drops.per_second).rjust(_RATE)
    return [(f"{rate} ", "strong"), (f"{sparkline(trend.rates, bars):>{bars}} ", _sign(trend)[1])]


def _rule(trend: DropTrend, traffic: DroppedTraffic, hosts: Mapping[str, str]) -> Line:
    drops = trend.drops
    _, tone = _sign(trend)
    subject = _traffic_text(traffic) or (drops.owner.path if drops.owner else "")
    subject = "" if subject in _rule_text(drops) or subject == drops.node else f"{subject}  "
    return [
        (one_line(subject), "name"),
        (one_line(_rule_text(drops)), tone if drops.is_foreign else ""),
        (one_line(f"  {hosts[drops.node]}  "), "dim"),
        (_novelty_text(trend), tone),
    ]


def _sign(trend: DropTrend) -> Piece:
    if trend.drops.is_foreign:
        return sign("critical")
    return sign("warning" if trend.novelty in ("new", "high") else "info")


def _traffic_text(traffic: DroppedTraffic) -> str:
    """Return ``client → prod/api TCP 80``, without the parts that the rule does not match on."""
    source = traffic.source.removeprefix("default/")
    parts = (traffic.destination.removeprefix("default/"), traffic.protocol.upper(), traffic.port)
    target = " ".join(filter(None, parts))
    if source and target:
        return f"{source} {glyphs().arrow} {target}"
    return (
        tr("from {source}", source=source)
        if source
        else target and tr("to {destination}", destination=target)
    )


def _rule_text(drops: RuleDrops) -> str:
    is_of_policy = drops.reason in (Reason.ACL, Reason.REJECT) and not drops.owner_label.startswith(
        ("Pod ", "Subnet ")
    )
    return drops.owner_label if drops.owner_label and is_of_policy else drops.rule


def _novelty_text(trend: DropTrend) -> str:
    if trend.novelty == "new":
        return tr("new {time}", time=clock_time(trend.since)) if trend.since else tr("new")
    return {"high": tr("rising"), "usual": tr("typical")}.get(trend.novelty, "")


def no_drops_text(drops: CurrentDrops) -> str:
    """Return the text in place of an empty list. Some losses have no counter."""
    if not drops.nodes_read:
        return tr("not checked")
    return tr("none counted") if drops.covers_kernels else tr("none counted by OpenFlow")


def drops_note(drops: CurrentDrops, shown: int) -> str:
    """Return how many rules are not ``shown``, which nodes were read, and when."""
    parts = [tr("+{count} more", count=drops.count - shown)] if drops.count > shown else []
    if 0 < drops.nodes_read < drops.nodes:
        parts.append(tr("{count:,} of {all:,} nodes read", count=drops.nodes_read, all=drops.nodes))
    if drops.age is not None:
        parts.append(tr("oldest {age}", age=age_text(round(drops.age * 1000))))
    return join(", ", parts)
