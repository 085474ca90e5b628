"""A ``:`` command is read by the parser of the shell, and no option of it is ignored."""

import re

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.commands.query import check_query
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.command_list import QUERIES
from ko_tui.config import setting_docs
from ko_tui.errors import UsageError
from ko_tui.screens.frame.prompt.advice import screen_advice
from ko_tui.screens.frame.prompt.command_routes import find_route, line_for_kind
from ko_tui.screens.frame.prompt.session_options import check_session_options
from ko_tui.screens.frame.prompt.words import split_command, split_words
from ko_tui.screens.pods.filter import parse_pod_filter, row_pattern
from ko_tui.screens.registry import every_command
from ko_tui.syntax.query_parser import CommandLineParser, ParsedCommand
from ko_tui.texts.i18n import english, set_command_style, tr
from ko_tui.util.filters import read_filter
from ko_tui.widgets.commands import SCREEN_MODES
from tests.support.saved import open_model
from tests.support.texts import english_templates


def parse(line: str) -> ParsedCommand:
    before, name, args = split_command(line)
    return CommandLineParser(name).parse_command(before, split_words(args))


@pytest.mark.sample(cases=6)
@pytest.mark.parametrize(
    ("line", "route"),
    [
        ("$ ko-tui --demo pods -A  # all of them", ("pods", "-n all")),
        (r"kubectl ko-tui -n prod pods ~^api\w", ("pods", r"-n prod ~^api\w")),
        ("kubectl ko nb status", None),
        ("changes web --since 2026-12-22 14:00", ("changes", "web --since '2026-12-22 14:00'")),
        ("changes --since='2026-12-22 14:00'", ("changes", "--since '2026-12-22 14:00'")),
        ("trace -n prod node/a 10.0.0.1:80", ("trace", "node/a 10.0.0.1:80")),
        ("trace -n prod node//a 10.0.0.1:80", ("trace", "node//a 10.0.0.1:80")),
        ("trace a dial tcp 10.0.0.1:80: i/o timeout", ("trace", "a tcp://10.0.0.1:80")),
        ("status -o json", None),
        ("trace a b -v", None),
        ("nb dbstatus", None),
        ("status -n prod", None),
        ("nb status --raw", None),
        ("pods --field-selector spec.nodeName=a", None),
        ("drops --node a", None),
        ("trace a b --reply", None),
        ("tcpdump a -e", None),
    ],
)
def test_a_screen_opens_only_if_it_honours_every_option(line: str, route: object) -> None:
    assert find_route(parse(line)) == route


@pytest.mark.parametrize("text", ["--by", "--by colour", "--by --problems", "--problems=no"])
def test_a_wrong_value_is_refused(text: str) -> None:
    with pytest.raises(UsageError):
        parse(f"pods {text}")


@pytest.mark.parametrize(
    "option", ["--context other", "--demo", "--as me", "--read-only-strict", "--lang zh"]
)
def test_an_option_of_another_session_is_refused(option: str) -> None:
    with pytest.raises(UsageError, match=option.partition(" ")[0]):
        check_session_options(parse(f"ko-tui {option} nbctl show"), open_model())


def test_the_options_of_a_trace_set_its_packet() -> None:
    _, line = find_route(parse("trace -n prod api svc/web tcp 80 ttl=1 --ct new --ct est,rpl"))
    assert parse_line(line) == parse_line("prod/api svc/prod/web tcp 80 ttl=1 ct=new;est,rpl")


def test_raw_output_is_not_json() -> None:
    with pytest.raises(UsageError, match="--raw"):
        check_query(parse("trace a b --raw --json").query, SessionOptions())


@pytest.mark.parametrize(
    ("command", "shown"),
    [
        ("ko-tui --context prod why a", ":why a"),
        ("ko-tui --context prod --namespace x why a", ":why -n x a"),
        ("ko-tui nbctl show", ":nbctl show"),
        ("ko-tui --context other why a", ""),
        ("ko-tui --allow-write follow a b --probe", ""),
        ("ko-tui snapshot save a", ""),
        ("ko-tui trace a b --json > a.json", ""),
    ],
)
def test_advice_on_a_screen(command: str, shown: str) -> None:
    set_command_style(lambda text: screen_advice(text, SessionOptions(context="prod")))
    advice = tr("Run {command}", command=tr(command))
    assert tr(advice) == f"Run {shown or command}"
    assert english(advice) == f"Run {command}"


def test_texts_name_only_commands_and_keys_that_exist() -> None:
    texts = "\n".join([*english_templates(), *(text for text, _ in setting_docs().values())])
    commands = [command for _, command in every_command()]
    keys = {key for command in commands if command.shortcut for key in command.shortcut.keys.split(",")}
    names = {*QUERIES, *(name for command in commands for name in command.colon)}
    assert set(re.findall(r"[Pp]ress (\w) ", texts)) <= keys
    assert set(re.findall(r"(?:Type|Run|use|with) :([a-z][\w-]+)", texts)) <= names
    assert not re.findall(r"kubectl ko \w+ctl.*", texts)
    assert set(setting_docs()["start"][1]) <= {place.mode for place in SCREEN_MODES}


def test_the_expression_of_pods_matches_a_row() -> None:
    assert read_filter(row_pattern("~^prod/api$")).keep(["pod prod api 10.16.0.20"])
    assert not read_filter(row_pattern("~^api")).keep(["pod prod api 10.16.0.20"])


def test_problems_is_no_text_filter() -> None:
    assert parse_pod_filter("-n prod --problems web").text == "web"


def test_a_field_of_the_packet_as_an_option_is_corrected() -> None:
    with pytest.raises(UsageError, match="ttl="):
        parse("trace client server --ttl 1")


def test_a_kind_leads_to_the_view_that_has_it() -> None:
    views = {
        "vpcs": "whois vpcs",
        "subnets": "whois subnets",
        "eip": "whois eip",
        "events": "changes",
        "policies": "netpol",
        "deploy": "pods --by workload",
    }
    assert {word: line_for_kind(word, "").strip() for word in views} == views
    assert line_for_kind("subnet", "join") == "why subnet join"
    assert not line_for_kind("apply", "")


def test_advice_after_a_colon_says_to_type_the_command() -> None:
    assert screen_advice("See why: ko-tui why a", None) == "See why: type :why a"


def test_the_hint_for_all_names_its_key() -> None:
    assert screen_advice("3 more (--all)", None) == "3 more (press z)"
    assert screen_advice("ovn-trace --all", None) == "ovn-trace --all"
