"""A trace as people paste it is explained as the one that was printed."""

import html
import json
import re
import textwrap
from collections.abc import Callable

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.pasted import as_printed
from ko_tui.ovn.output.sections import diff_sides
from ko_tui.ovn.verdict import Verdict
from tests.support.wrapping import wrapped
from tests.unit.explain_fixtures import traces

NAMES = ("trace-svc-dns-udp", "trace-acl-np-ingress-drop")


def coloured(text: str) -> str:
    return re.sub(r"(?m)^( *\d+\. )(\w+)", "\\1\x1b[1;32m\\2\x1b[0m", text)


def without_underlines(text: str) -> str:
    return re.sub(r"(?m)^ *-+\n", "", text)


def between_words(text: str) -> str:
    """As an editor breaks lines."""
    return "\n".join(
        part
        for line in text.split("\n")
        for part in textwrap.wrap(line, 100, break_long_words=False, break_on_hyphens=False) or [""]
    )


DAMAGES: dict[str, Callable[[str], str]] = {
    "80 columns": lambda text: wrapped(text, 80),
    "133 columns": lambda text: wrapped(text, 133),
    "80 columns, indented": lambda text: re.sub("(?m)^(?=.)", "    ", wrapped(text, 80)),
    "90 columns, quoted, Windows": lambda text: re.sub("(?m)^", "> ", wrapped(text, 90)).replace(
        "\n", "\r\n"
    ),
    "a terminal's paste": lambda text: text.replace("\n", "\r"),
    "colours": coloured,
    "tabs": lambda text: re.sub("(?m)^", "\t", text),
    "blanks behind": lambda text: re.sub("(?m)$", "    ", text),
    "hard blanks": lambda text: text.replace(" ", "\u00a0"),
    "blank lines between": lambda text: text.replace("\n", "\n\n"),
    "line numbers": lambda text: "\n".join(f"{n:6}\t{line}" for n, line in enumerate(text.split("\n"), 1)),
    "broken between words": lambda text: "\n".join(
        between_words(line) if re.match(r" ?\d+\. |# ", line) else line for line in text.split("\n")
    ),
    "quoted twice": lambda text: re.sub("(?m)^", "> > ", text),
    "HTML": lambda text: f"<pre>{html.escape(text)}</pre>",
    "a string of JSON": lambda text: json.dumps({"rc": 0, "stdout": text}, indent=1),
    "the times of a CI job": lambda text: re.sub("(?m)^", "2026-01-05T08:15:08.1234567Z ", text),
    "no underlines": without_underlines,
    "a chat's quotation marks": lambda text: text.replace('"', "\u201c").replace("--", "\u2014"),
}


def told(explained: ExplainedTrace) -> tuple[object, ...]:
    """All that matters, blanks aside."""
    sentences = [(s.stage.name, s.match.text if s.match else "", len(s.actions)) for s in explained.stages]
    return explained.verdict, explained.trace.outputs, explained.headline, sentences


@pytest.mark.sample(cases=25)
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES)
@pytest.mark.parametrize("version", ["22.03.8", "25.03.3"])
def test_copying_changes_nothing(version: str, damage: Callable[[str], str], name: str) -> None:
    text = traces(version)[name]
    assert as_printed(text).rstrip("\n") == text.rstrip("\n")
    assert told(explain_trace(parse(as_printed(damage(text))))) == told(explain_trace(parse(text)))


def test_a_stage_without_its_number_is_explained_alike() -> None:
    lines = traces("25.03.3")["trace-acl-np-ingress-drop"].split("\n")
    numbered = [index for index, line in enumerate(lines) if re.match(r" *\d+\. ", line)]
    assert numbered
    for index in numbered:
        without = re.sub(r"\d+\.", "", lines[index], count=1)
        copies = ("\n".join([line, *lines[index + 1 :]]) for line in (lines[index], without))
        whole, damaged = (explain_text(copy).sections[0].content for copy in copies)
        assert isinstance(whole, ExplainedTrace)
        assert isinstance(damaged, ExplainedTrace)
        assert told(damaged) == told(whole)
        assert damaged.stages[0].stage.number == "-"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("version", ["22.03.8", "25.03.3"])
def test_a_trace_without_its_end_has_no_verdict(version: str) -> None:
    text = traces(version)["trace-svc-dns-udp"]
    for at in range(text.index("---"), text.rindex('/* output to "'), 97):
        if text[:at].rstrip().endswith("reg8[30..31] = 0;"):
            continue  # cut there, it reads as a default drop (default_acl_drop)
        explained = explain_trace(parse(as_printed(text[:at])))
        assert explained.verdict is Verdict.UNKNOWN, text[:at][-300:]


def test_lines_that_are_cut_off_are_told_and_their_tables_explained() -> None:
    text = traces("25.03.3")["trace-svc-dns-udp"]
    explained = explain_trace(parse(as_printed("\n".join(line[:90] for line in text.split("\n")))))
    assert [s.stage.name for s in explained.stages] == [s.name for _, s in parse(text).stages()]
    assert all(stage.known and stage.purpose for stage in explained.stages)
    assert any("lines are truncated" in note for note in explained.notes)


def test_a_trace_without_its_beginning_says_so() -> None:
    text = traces("25.03.3")["trace-svc-dns-udp"]
    explained = explain_trace(parse(as_printed(text[text.index("lr_in_ip_routing") :])))
    assert explained.verdict is Verdict.DELIVERED
    assert any("beginning of the trace is missing" in note for note in explained.notes)


@pytest.mark.parametrize("name", ["trace-ttl-0", "trace-acl-reject"])
def test_an_error_without_its_underline_does_not_end_the_packet(name: str) -> None:
    text = traces("25.03.3")[name]
    assert told(explain_trace(parse(without_underlines(text)))) == told(explain_trace(parse(text)))


def test_the_end_of_a_broken_line_begins_no_diff() -> None:
    text = wrapped(traces("25.03.3")["trace-svc-dns-udp"], 80)
    assert diff_sides(text.replace("\n", "\n94d16\n", 1)) is None


SWITCH = """\
Flow: tcp,in_port=6,vlan_tci=0x0000,dl_src=00:00:00:8b:00:01,dl_dst=00:00:00:8b:00:02,nw_src=10.95.0.6,nw_dst=10.95.0.7

bridge("br-int")
----------------
 0. in_port=6, priority 100, cookie 0x8b8b0001
    resubmit(,64)
64. reg15=0x3,metadata=0x4, priority 100, cookie 0x8b8b0002
    output:9

Final flow: unchanged
Megaflow: recirc_id=0,ct_state=-new+est-rel-rpl-inv+trk,ct_mark=0/0x1,eth,tcp,in_port=6,nw_src=10.95.0.6,nw_frag=no
Datapath actions: set(eth(src=00:00:00:8b:00:01,dst=00:00:00:8b:00:02)),set(ipv4(ttl=63)),ct(commit,zone=12),9
This flow is handled by the userspace slow path because it:
  - Uses action(s) not supported by datapath.
"""


@pytest.mark.parametrize("width", [80, 100, 120])
def test_the_end_of_the_switch_s_actions_is_kept(width: int) -> None:
    for text in (SWITCH, wrapped(SWITCH, width)):
        result = explain_text(text)
        assert [section.headline for section in result.sections] == ["Sent out of 9"]
        assert not result.findings


def test_hidden_addresses_are_not_taken_for_others() -> None:
    text = re.sub(r"\b\d+\.\d+(\.\d+\.\d+)\b", r"x.x\1", traces("25.03.3")["trace-arp-request-pod"])
    hidden = re.sub(r"(?:[\da-f]{2}:){5}[\da-f]{2}", "XX:XX:XX:XX:XX:XX", text)
    assert explain_trace(parse(hidden)).headline.endswith("an ARP reply, x.x.0.12 is at XX:XX:XX:XX:XX:XX.")
