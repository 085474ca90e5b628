"""The result of ``status`` in the text format of Prometheus. deploy/alerts.yaml has rules for these metrics."""

from collections.abc import Iterable

from prometheus_client import CollectorRegistry, Gauge, generate_latest

from ko_tui.backend.model.finding import Finding
from ko_tui.texts.i18n import english
from ko_tui.util.escaping import visible


def metrics_text(exit_status: int, findings: Iterable[Finding], not_checked: Iterable[str] = ()) -> str:
    """Return the metrics, without the last line end.

    No label holds a sentence: its counts and times would start a new series with each run.
    """
    registry = CollectorRegistry()
    status = Gauge("ko_tui_status", "Health: 0 healthy, 1 warning, 2 critical, 3 unknown.", registry=registry)
    status.set(exit_status)
    last_run = Gauge("ko_tui_last_run_timestamp_seconds", "When the check ended.", registry=registry)
    last_run.set_to_current_time()
    counts = Gauge(
        "ko_tui_findings",
        "Findings by key and object. For a consequence, caused_by is the key of its root cause.",
        ("key", "severity", "object", "caused_by"),
        registry=registry,
    )
    for finding in findings:
        key, cause = finding.key, finding.facts.get("caused_by", "")  # type: ignore[for-output]
        counts.labels(key, finding.severity, visible(finding.object), cause).inc()
    gaps = Gauge("ko_tui_not_checked", "1 for each part that was not checked.", ("part",), registry=registry)
    for part in not_checked:
        gaps.labels(english(part)).set(1)
    return generate_latest(registry).decode().rstrip("\n")
