"""The output formats for programs: JSON, YAML and Prometheus metrics."""

lazy import yaml

from ko_tui.backend.commands.query import Query, Result, to_json
from ko_tui.util.escaping import json_text
lazy from ko_tui.render.status.metrics import metrics_text


def structured_text(value: object, query: Query[Result], *, json_indent: int | None) -> str:
    """Return a result, or an item of a stream, in the format of ``-o``, without the last line end."""
    if query.output_format == "prometheus" and isinstance(value, Result):
        return metrics_text(value.exit_status, value.findings, getattr(value, "unchecked_parts", ()))
    if query.output_format == "yaml":
        return yaml.safe_dump(to_json(value), sort_keys=False, explicit_start=query.streams).rstrip("\n")
    return json_text(to_json(value), indent=json_indent)
