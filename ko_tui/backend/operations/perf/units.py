"""x"""

from __future__ import annotations

from ko_tui.backend.operations.perf.model import (
    PerfRow,
    PerfSection,
)
from ko_tui.i18n import tr


def row_cells(section: PerfSection, row: PerfRow) -> dict[str, str]:
    """Return what was measured with a message size, by its heading."""
    if section.multicast:
        jitter = "-" if row.jitter_ms is None else tr("{jitter_ms:.3f} ms", jitter_ms=row.jitter_ms)
        latencies = {"jitter": jitter}
    else:
        latencies = {
            tr("TCP latency"): latency_text(row.tcp_latency_us),
            "TCP": bits_text(row.tcp_bits),
            tr("UDP latency"): latency_text(row.udp_latency_us),
        }
    return {
        "bytes": str(row.size),
        **latencies,
        "lost": percent_text(row.udp_lost),
        "UDP": bits_text(row.udp_bits),
    }


def bits_text(bits: float | None) -> str:
    """Return a rate such as ``9.41 Gbit/s``; "-" for None."""
    return _scaled(bits, (1e9, "Gbit/s"), (1e6, "Mbit/s"), (1e3, "kbit/s"), (1, "bit/s"))


def latency_text(microseconds: float | None) -> str:
    """Return a latency such as ``12.3 us`` or ``4.5 ms``; "-" for None."""
    return _scaled(microseconds, (1e6, "s"), (1e3, "ms"), (1, "us"))


def _scaled(value: float | None, *units: tuple[float, str]) -> str:
    """Return three digits in the largest unit that fits."""
    if value is None:
        return "-"
    scale, unit = next((each for each in units if value >= each[0]), units[-1])
    number = value / scale
    return f"{number:.0f} {unit}" if number >= 99.95 else f"{number:.3g} {unit}"


def percent_text(percent: float | None) -> str:
    return "-" if percent is None else f"{percent:.2g} %" if percent < 10 else f"{percent:.0f} %"
