"""Every warning and error that the real kube-ovn-controller logged in the recordings is known."""

from collections.abc import Iterable

import pytest

from ko_tui.ovn.explain.logs.messages import LogMessage, parse_messages
from tests.support.causes.files import RECORD
from tests.support.recordings import FOLDER, RELEASES, SUFFIX, read_records


def problems(lines: Iterable[str]) -> list[LogMessage]:
    """Return the messages of the lines ``LEVEL file.go:LINE] text`` that are warnings or errors."""
    unique = {line for line in lines if line.startswith(("W ", "E ", "F "))}
    messages = list(parse_messages(f"{line[0]}0101 00:00:00.000000 1{line[1:]}" for line in sorted(unique)))
    assert len(messages) >= len(unique)
    return messages


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("release", RELEASES)
def test_every_message_is_known_and_those_of_a_healthy_cluster_are_harmless(release: str) -> None:
    files = [read_records(path) for path in (FOLDER / "recordings" / release).glob(f"*{SUFFIX}")]
    healthy = problems(line for base, *_ in files for line in base["log"])
    changed = problems(
        line
        for _, *cases in files
        for case in cases
        for key in ("log", "setup_log")
        for line in case.get(key, ())
    )
    assert healthy and changed
    assert [message.text for message in healthy if not message.key or message.weight != "info"] == []
    assert [message.text for message in changed if not message.key] == []


def test_the_messages_about_refused_pods_are_known() -> None:
    (record,) = read_records(RECORD)
    messages = list(parse_messages(record["log"]))
    assert len(messages) > 50
    assert [message.text for message in messages if not message.key] == []
