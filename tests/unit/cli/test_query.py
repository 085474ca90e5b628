"""A query declares a command once: its parser, its checks, its JSON and its place on the ``:`` line come from it."""

from collections.abc import Iterator
from contextlib import closing
from typing import Annotated, ClassVar, Literal

import pytest
from msgspec import UNSET, Struct, UnsetType

from ko_tui import JSON_SCHEMA
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session, read_only_view
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import (
    Frontend,
    Live,
    Need,
    Probe,
    Query,
    Result,
    Write,
    argument,
    check_query,
    option,
    to_json,
)
from ko_tui.errors import NotConfirmed, PolicyRefusal, UsageError
from ko_tui.render.lines import Line
from ko_tui.screens.frame.prompt.inline_query import LineCollector, run_inline
from ko_tui.syntax.query_parser import ArgumentsError, CommandLineParser, QueryParser
from ko_tui.texts.i18n import Phrase
from tests.support.saved import MODEL_FILE


class Ping(Query[Result], frozen=True):
    """Ping a pod."""

    pod: Annotated[str, argument("the pod")]
    filter: Annotated[tuple[str, ...], argument("")] = ()
    count: Annotated[int, option("", "-c")] = 3
    family: Annotated[Literal["", "4", "6"], option("")] = ""
    nodes: Annotated[tuple[str, ...], option("", "--node")] = ()
    payload: Annotated[str | None, option("")] = None
    flood: Annotated[bool, option("", exclusive=True)] = False
    quiet: Annotated[bool, option("", exclusive=True)] = False

    def needs(self) -> Iterator[Need]:
        yield Live("ping")
        yield Probe("ping sends packets")
        if self.flood:
            yield Write("ping --flood loads the network")


@pytest.mark.parametrize(
    ("line", "query"),
    [
        ("web", Ping("web")),
        ("web -c 5 tcp --json port", Ping("web", ("tcp", "port"), 5, json=True, output_format="json")),
        ("--node a --node b web --family 6", Ping("web", nodes=("a", "b"), family="6")),
        ("web --payload= --flood", Ping("web", payload="", flood=True)),
    ],
)
def test_the_parser_comes_from_the_fields(line: str, query: Ping) -> None:
    assert QueryParser("ping", Ping).parse_query(line.split())[0] == query


@pytest.mark.parametrize("line", ["", "web -c x", "web --family 5", "web --flo", "web --flood --quiet"])
def test_wrong_words_are_refused(line: str) -> None:
    with pytest.raises(ArgumentsError):
        QueryParser("ping", Ping).parse_query(line.split())


@pytest.mark.parametrize(
    ("query", "options", "error"),
    [
        (Ping("web"), SessionOptions(snapshot=MODEL_FILE), UsageError),
        (Ping("web"), SessionOptions(mode="strict"), PolicyRefusal),
        (Ping("web", flood=True), SessionOptions(), PolicyRefusal),
    ],
)
def test_an_unmet_need_is_refused(query: Ping, options: SessionOptions, error: type[Exception]) -> None:
    with pytest.raises(error):
        check_query(query, options)
    check_query(query, SessionOptions(mode="allow-write"))


def test_the_default_front_end_confirms_nothing() -> None:
    with pytest.raises(NotConfirmed):
        Frontend().confirm("Deletes a pod.", target="web")


class Reply(Struct):
    text: str
    raw: bytes

    not_in_json: ClassVar = ("raw",)
    also_in_json: ClassVar = ("size",)

    @property
    def size(self) -> int:
        return len(self.raw)


class PingResult(Result, frozen=True):
    replies: list[Reply]
    note: str | UnsetType = UNSET


def test_json_is_english_and_has_only_what_is_declared() -> None:
    result = PingResult([Reply(Phrase("stopping", {}, language="zh"), b"abc")], ok=None)
    replies = [{"size": 3, "text": "stopping"}]
    assert to_json(result) == {"schema": JSON_SCHEMA, "ok": None, "replies": replies, "findings": []}
    assert result.exit_status == 3


@pytest.fixture
def model() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(snapshot=MODEL_FILE, mode="allow-write"))) as cluster:
        yield cluster


def inline(line: str, cluster: Cluster) -> list[Line]:
    name, *words = line.split()
    output = LineCollector(CommandLineParser(name).parse_command([], words), 100)
    return run_inline(output, cluster, Cancel())


def test_a_command_on_the_screen_keeps_its_colours(model: Cluster) -> None:
    assert ("default/web-0", "strong") in inline("whois 10.16.0.12", model)[0]


def test_a_command_on_the_screen_takes_a_namespace(model: Cluster) -> None:
    assert inline("why -n vpc2 tenant-b", model) == inline("why vpc2/tenant-b", model)
    assert model.options.namespace == ""


def test_a_command_on_the_screen_never_writes(model: Cluster) -> None:
    assert read_only_view(model).options.mode == "read-only"
    with pytest.raises(PolicyRefusal):
        inline("reload", model)
    with pytest.raises(PolicyRefusal):
        inline("reload --allow-write", model)


@pytest.mark.parametrize("line", ["whois", "why", "nb", "tcpdump default/client --nonsense"])
def test_a_mistake_on_the_screen_is_one_line(model: Cluster, line: str) -> None:
    with pytest.raises(UsageError) as raised:
        inline(line, model)
    assert "\n" not in raised.value.what
