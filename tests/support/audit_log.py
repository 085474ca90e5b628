"""Read the audit log of a command line."""

import json
from typing import Any

from tests.lab.command_line import CommandLine


def audited(line: CommandLine) -> list[dict[str, Any]]:
    """What ko-tui has written down of the commands it ran, oldest first."""
    texts = (text for file in line.state.rglob("audit*.jsonl") for text in file.read_text().splitlines())
    return sorted(map(json.loads, texts), key=lambda entry: entry["time"])
