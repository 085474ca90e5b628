"""Read the audit log of a command line."""

from __future__ import annotations

import json
from typing import Any

from tests.lab.command_line import CommandLine


def audited(line: CommandLine) -> list[dict[str, Any]]:
    """What ko-tui has written down of the commands it ran, oldest first."""
    (file,) = line.state.rglob("audit*.jsonl")
    return [json.loads(text) for text in file.read_text().splitlines()]
