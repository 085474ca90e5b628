"""A ``:`` command takes the options of the command line, or refuses them by name."""

from __future__ import annotations

import pytest

from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.command_parser import CommandParser
from ko_tui.errors import UsageError
from ko_tui.queries import QUERIES
from ko_tui.screens.frame.prompt.command_words import read_words, screen_options, split_words, trace_line
from ko_tui.screens.pods.filter import parse_pod_filter, row_pattern
from ko_tui.util.filters import read_filter
from ko_tui.widgets.commands import SCREEN_MODES

SHARED = [(place.mode, name) for place in SCREEN_MODES for name in place.colon if name in QUERIES]
ONLY_ON_THE_SCREEN = {"-l", "-k"}


def options_of(word: str) -> dict[str, bool]:
    """Return every option of a command, and whether it takes a value."""
    actions = CommandParser(word)._actions
    return {name: action.nargs != 0 for action in actions for name in action.option_strings}


@pytest.mark.parametrize(("mode", "word"), SHARED)
def test_honoured_options_are_those_of_the_command_line(mode: str, word: str) -> None:
    honoured = {name: option.takes_value for option in screen_options(mode) for name in option.names}
    assert {name for name, _ in honoured.items() - options_of(word).items()} <= ONLY_ON_THE_SCREEN


@pytest.mark.parametrize(("mode", "word"), SHARED)
def test_every_other_option_is_refused_by_name(mode: str, word: str) -> None:
    for name in options_of(word).keys() - {name for option in screen_options(mode) for name in option.names}:
        with pytest.raises(UsageError) as refused:
            read_words(mode, f"web {name} x", word)
        assert f" {name}." in refused.value.what


@pytest.mark.parametrize(
    ("mode", "text", "options", "rest"),
    [
        ("changes", "web --since '2026-12-22 14:00'", {"--since": ["2026-12-22 14:00"]}, "web"),
        ("changes", "--since=2h --all /a --b", {"--since": ["2h"], "--all": [""]}, "/a --b"),
        ("pods", r"'^prod/\w' --namespace prod", {"-n": ["prod"]}, r"^prod/\w"),
        ("trace", "a -> b", {}, "a -> b"),
    ],
)
def test_options_are_parted_from_the_rest(mode: str, text: str, options: object, rest: str) -> None:
    assert read_words(mode, text) == (options, rest)


@pytest.mark.parametrize("text", ["--by", "--by node", "--by --problems", "--problems=no"])
def test_a_wrong_value_is_refused(text: str) -> None:
    with pytest.raises(UsageError):
        read_words("pods", text)


def test_a_date_with_its_time_is_one_value() -> None:
    assert read_words("changes", "--since 2026-12-22 12:00").value("--since") == "2026-12-22 12:00"


def test_the_options_of_a_trace_set_its_packet() -> None:
    line = trace_line(read_words("trace", "-n prod api svc/web tcp 80 ttl=1 --ct new --ct est,rpl -v"))
    assert parse_line(line) == parse_line("prod/api svc/prod/web tcp 80 ttl=1 ct=new;est,rpl")


def test_a_namespace_leaves_addresses_and_nodes_alone() -> None:
    assert trace_line(read_words("trace", "-n prod node//a 10.0.0.1:80")) == "node//a 10.0.0.1:80"


def test_the_expression_of_pods_matches_a_row() -> None:
    assert read_filter(row_pattern("~^prod/api$")).keep(["pod prod api 10.16.0.20"])
    assert not read_filter(row_pattern("~^api")).keep(["pod prod api 10.16.0.20"])


def test_problems_is_no_text_filter() -> None:
    assert parse_pod_filter("-n prod --problems web").text == "web"


def test_quotes_keep_a_word_together() -> None:
    assert split_words("when a b --since '2026-12-22 14:00'")[-1] == "2026-12-22 14:00"


def test_a_field_of_the_packet_as_an_option_is_corrected() -> None:
    with pytest.raises(UsageError) as raised:
        read_words("trace", "client server --ttl 1")
    assert "ttl=" in raised.value.next_step
