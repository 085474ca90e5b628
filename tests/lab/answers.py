"""What real pings and the commands report about a lab."""

import json
from typing import Any, NamedTuple

from tests.lab.command_line import CommandLine
from tests.support.lab.places import run
from tests.support.lab.running import RunningLab


class Answers(NamedTuple):
    lab: RunningLab
    line: CommandLine

    def pings(self, source: str, address: str) -> bool:
        """Return whether most of five pings get a reply. The first may wait for ARP, or use a cached flow."""
        netns = self.lab.cluster.netns(source)
        output = run("ip", "netns", "exec", netns, "ping", "-c5", "-i.2", "-W1", address, check=False).stdout
        assert "transmitted" in output
        return output.count("bytes from") >= 3

    def json(self, *words: str) -> Any:
        return json.loads(self.line(self.lab, *words, "--json").out)

    def findings(self, family: str, *words: str) -> dict[str, str]:
        """Return the severity of each finding of a command whose key starts with ``family``."""
        findings = self.json(*words)["findings"]
        return {item["key"]: item["severity"] for item in findings if item["key"].startswith(family)}
