"""Measurements as text, with their units. A missing value is shown as "-"."""

from __future__ import annotations

from ko_tui.backend.commands.ko.perf.model import (
    PerfRow,
    PerfSection,
)
from ko_tui.texts.i18n import N_


def row_cells(section: PerfSection, row: PerfRow) -> dict[str, str]:
    """Return the cells of a row by their headings. A heading is English: pass it to ``tr``."""
    cells = {N_("bytes"): str(row.size)}
    if section.multicast:
        cells[N_("jitter")] = "-" if row.jitter_ms is None else f"{row.jitter_ms:.3f} ms"
    else:
        cells[N_("TCP latency")] = latency_text(row.tcp_latency_us)
        cells["TCP"] = bits_text(row.tcp_bits)
        cells[N_("UDP latency")] = latency_text(row.udp_latency_us)
    cells[N_("lost")] = percent_text(row.udp_lost)
    cells["UDP"] = bits_text(row.udp_bits)
    return cells


def bits_text(bits: float | None) -> str:
    """Return a rate such as ``9.41 Gbit/s``."""
    return _scaled(bits, (1e9, "Gbit/s"), (1e6, "Mbit/s"), (1e3, "kbit/s"), (1, "bit/s"))


def latency_text(microseconds: float | None) -> str:
    """Return a latency such as ``12.3 us`` or ``4.5 ms``."""
    return _scaled(microseconds, (1e6, "s"), (1e3, "ms"), (1, "us"))


def percent_text(percent: float | None) -> str:
    """Return a share such as ``0.25 %`` or ``12 %``."""
    if percent is None:
        return "-"
    return f"{percent:.2g} %" if percent < 10 else f"{percent:.0f} %"


def _scaled(value: float | None, *units: tuple[float, str]) -> str:
    """Return three digits in the largest unit that fits."""
    if value is None:
        return "-"
    scale, unit = next(((scale, unit) for scale, unit in units if value >= scale), units[-1])
    number = value / scale
    return f"{number:.0f} {unit}" if number >= 99.95 else f"{number:.3g} {unit}"
