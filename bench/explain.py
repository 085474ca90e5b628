"""What the explanation costs beside the text it explains. Processor time, so that a busy machine does not matter."""

from __future__ import annotations

import contextlib
import io
import json
import lzma
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from itertools import cycle
from pathlib import Path

FIXTURES = Path(__file__).parent.parent / "tests" / "fixtures"
TRACES = FIXTURES / "traces" / "25.03.3.jsonl.xz"
MEGABYTE = 1_000_000


def _report(name: str, value: float, goal: float) -> None:
    print(f"{name} {value:.1f} <={goal:g} {'ok' if value <= goal else 'short'}", flush=True)


def _long_log() -> None:
    """CPU seconds and peak megabytes of ``ko-tui explain`` on 50 MB of warnings and errors whose values vary."""
    fixtures = TRACES.parent.parent
    lines = re.findall(r"(?m)^(?:20\d\d-|[IWEF]\d{4} ).*\n", (fixtures / "log_reports.txt").read_text())
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
        file.write("A banner, as at the start of a pod's log\n\u2714 and a character beyond Latin-1\n")
        while (size := file.tell()) < 50_000_000:
            file.write(
                "".join(lines).replace("192.0.2.", f"10.{size % 251}.{size % 241}.").replace("n1", f"n{size}")
            )
        file.flush()
        child = subprocess.Popen(
            [sys.executable, "-m", "ko_tui", "explain", file.name], stdout=subprocess.DEVNULL
        )
        _, status, used = os.wait4(child.pid, 0)
    assert status == 0
    _report("explain_50_mb_log_s", used.ru_utime + used.ru_stime, 15)
    _report("explain_50_mb_log_mb", used.ru_maxrss / 1024, 200)


def _unpacked(name: str) -> str:
    return lzma.decompress((FIXTURES / name).read_bytes()).decode()


def _mixed(traces: Sequence[str]) -> str:
    """Return a megabyte of recorded outputs in turn, the same share of each of six kinds."""
    ofproto = map(json.loads, _unpacked("openflow/ofproto-trace.jsonl.xz").splitlines())
    log = [line.partition("\t")[2] for line in (FIXTURES / "logs.txt").read_text().splitlines()]
    flows = [
        _unpacked(name).splitlines() for name in ("flows/25.03.3-uuid.xz", "openflow/dump-flows-25.03.3.xz")
    ]
    kinds = [
        traces,
        [row["stdout"] for row in ofproto],
        [path.read_text() for path in sorted((FIXTURES / "states").glob("*.txt"))],
        *(["\n".join(lines[at : at + 50]) for at in range(0, len(lines), 50)] for lines in (log, *flows)),
    ]
    sizes, sources, parts = [0] * len(kinds), list(map(cycle, kinds)), []
    while sum(sizes) < MEGABYTE:
        kind = sizes.index(min(sizes))
        parts.append(f"$ command {len(parts)}\n{next(sources[kind])}\n")
        sizes[kind] += len(parts[-1])
    return "".join(parts)


def _pasted(text: str) -> float:
    """Return the milliseconds that ``ko-tui explain`` takes for a text."""
    from ko_tui.cli.entry import main as run_command

    out = io.TextIOWrapper(io.BytesIO(), "utf-8")
    with tempfile.NamedTemporaryFile("w") as file:
        print(text, file=file, flush=True)
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(io.StringIO()):
            start = time.process_time()
            assert run_command(["explain", file.name]) == 0
            return (time.process_time() - start) * 1000


def main() -> None:
    """Milliseconds: words loaded and the first trace explained; a trace explained later; its JSON; a megabyte."""
    rows = [json.loads(line) for line in lzma.decompress(TRACES.read_bytes()).decode().splitlines()]
    texts = [row["stdout"] for row in rows]
    service = next(row["stdout"] for row in rows if row["id"] == "trace-svc-dns-udp")
    from ko_tui.ovn.explain.to_json import to_json
    from ko_tui.ovn.explain.trace.explain import explain_trace
    from ko_tui.ovn.output.ovn_trace import parse

    parsed = parse(service)
    start = time.process_time()
    explain_trace(parsed)
    _report("explain_first_trace_ms", (time.process_time() - start) * 1000, 150)
    traces = [parse(text) for text in texts]
    start = time.process_time()
    explained = [explain_trace(trace) for trace in traces]
    _report("explain_trace_ms", (time.process_time() - start) * 1000 / len(traces), 40)
    start = time.process_time()
    for each in explained:
        json.dumps(to_json(each))
    _report("explain_json_ms", (time.process_time() - start) * 1000 / len(traces), 10)
    _report("explain_mixed_megabyte_ms", _pasted(_mixed(texts)), 1000)
    _long_log()


if __name__ == "__main__":
    main()
