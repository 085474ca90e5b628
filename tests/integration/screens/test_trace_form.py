"""The trace form: its defaults, its list, its keys, and its state after a trace that did not need it."""

import pytest

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.errors import ClusterError
from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher
from ko_tui.screens.trace.result import TraceScreen
from tests.integration.screens.conftest import Driven, Running, open_demo
from tests.integration.screens.crawler.form_rules import WAYS, Entry, form_findings
from tests.support.changed_rows import ChangedCluster


async def test_a_new_source_clears_the_settings_of_the_last_packet(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client web-1 tcp 8080 ttl=1")
        await driven.press("2", "t")
        await driven.sees("Preview", "[default/server")
        form = driven.app.screen
        await driven.until(lambda: form.focused_field == "destination")
        assert (form.field("destination").value, form.field("ttl").value) == ("web-1", "")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("line", "error"), [("nobody web-1", "'nobody' not found"), ("client web-1 tpc", "tpc")]
)
async def test_a_trace_that_fails_shows_the_form(running: Running, line: str, error: str) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command(f"trace {line}")
        await driven.sees("Preview", error)
        await driven.until(lambda: driven.app.screen.focused_field == "source")


async def test_typing_replaces_the_protocol_that_a_choice_has_put_in(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("trace from default/client")
        await driven.sees("Preview", "[default/client")
        await driven.settled()
        await driven.type("gateway")
        await driven.press("tab", *"tcp")
        form = driven.app.screen
        assert (form.field("destination").value, form.field("protocol").value) == ("10.16.0.1", "tcp")


async def test_a_port_in_the_destination_replaces_that_of_the_last_trace(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client prod/db-0 tcp 5432")
        await driven.press("2", "t")
        await driven.sees("Preview")
        await driven.press(*"8.8.8.8:443", "enter")
        await driven.sees("-> 8.8.8.8:443 tcp", "Path")


async def test_the_preview_names_no_options(running: Running) -> None:
    async with running((160, 48), open_session=open_demo) as driven:
        await driven.command("trace edit client svc/kube-system/kube-dns udp 53")
        assert "--probe" not in await driven.sees("UDP 6081: not tested")


async def test_a_new_source_is_not_also_the_destination(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("default/client default/server")
        await driven.press("2", "t")
        await driven.sees("Preview", "[default/server")
        assert driven.app.screen.field("destination").value == ""


async def form_from(driven: Driven, source: str) -> None:
    await driven.command(f"trace from {source}")
    await driven.sees("Destinations", "Gateway")
    await driven.settled()


def fields(driven: Driven, *names: str) -> tuple[str, ...]:
    return tuple(driven.app.screen.field(name).value for name in names or ("destination", "protocol", "port"))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("source", "destination"),
    [
        ("default/server", "prod/api-6b9f7"),
        ("default/web-0", "svc/kube-system/kube-dns"),
        ("node/kube-ovn-worker", "prod/db-0"),
        ("vpc2/tenant-a", "vpc2/tenant-b"),
    ],
)
async def test_the_fields_the_preview_and_the_trace_have_one_packet(source: str, destination: str) -> None:
    entries = [Entry(way, source, "2" if way == "offered" else destination) for way in WAYS]
    assert not [finding async for finding in form_findings(entries)]


async def test_the_destinations_of_a_source_are_offered_and_found_by_name(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await form_from(driven, "default/client")
        offers = [item.value for item in driven.app.screen.choices.items if item.kind == "destination"]
        dns, api = "svc/kube-system/kube-dns udp 53", "svc/default/kubernetes tcp 443"
        assert offers[:5] == ["10.16.0.1 icmp", dns, api, "1.1.1.1 tcp 443", "10.96.0.102 tcp 80"]
        assert "10.96.0.10 udp 53" not in offers, "that is DNS"
        for name, words in (("gateway", offers[0]), ("DNS", dns), ("api", api)):
            await driven.press("ctrl+u")
            await driven.paste(name)
            assert driven.app.screen.choices.current.value == words
        await driven.press("enter")
        assert fields(driven) == tuple(api.split())


async def test_a_name_that_is_not_found_does_not_become_a_similar_one(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await form_from(driven, "default/client")
        await driven.paste("default/web-2")
        await driven.sees("Similar names", "default/web-1")
        await driven.press("enter")
        await driven.settled()
        await driven.press("tab")
        assert fields(driven, "destination") == ("default/web-2",)
        assert (await driven.sees("'web-2' not found")).count("not found") == 1


async def test_protocol_and_port_follow_each_other(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await form_from(driven, "default/client")
        await driven.press("down", "enter")
        for keys, expected in (
            ("5 3", ("udp", "53")),
            ("up right", ("icmp", "")),
            ("left left", ("tcp", "53")),
            ("up ctrl+u", ("tcp", "53")),
        ):
            await driven.press(*keys.split())
            assert fields(driven, "protocol", "port") == expected
        await driven.paste("https://web.default")
        assert fields(driven, "protocol", "port") == ("tcp", "443")


async def test_the_arrows_and_enter_reach_each_action_and_field(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client server icmp")
        await driven.press("e", *["down"] * 4, "enter")
        assert fields(driven, "source", "destination") == ("server", "client")
        await driven.press("down", "enter")
        form = driven.app.screen
        reached = {"source", "destination", "protocol", "port"}
        while name := form.focused_field:
            reached.add(name)
            await driven.press("down")
        assert reached == set(form.form.fields)
        rows = []
        while not rows or form.focused_field != "source":
            await driven.press("up")
            rows.append(form.focused.region.y)
        assert rows == sorted(set(rows), reverse=True), "Up goes up"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("address", ["10.16.0.10", "1.1.1.1", "213.0.0.1", "34.1.2.3"])
async def test_an_address_can_be_typed_into_the_idle_form(
    running: Running, address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.terminal.address_digits.MAX_PAUSE_SECONDS", 3600.0)
    async with running(open_session=open_demo) as driven:
        await driven.press("3")
        await driven.opened("trace")
        await driven.type(address)
        assert fields(driven, "source") == (address,)


async def test_an_open_trace_and_its_answer_stay(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced("client 10.16.0.1")
        await driven.press("3")
        assert driven.app.screen is screen
        monkeypatch.setattr(TraceScreen, "add_return_path", lambda _screen: None)
        await driven.press("e", "enter")
        assert "so far" not in await driven.sees("Path", "▷ Allowed")


async def test_the_error_of_a_trace_is_shown_once(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    def hang(*_: object, **__: object) -> None:
        raise ClusterError("The database did not respond.")

    monkeypatch.setattr("ko_tui.screens.trace.builder.trace_whole_path", hang)
    async with running(open_session=open_demo) as driven:
        await driven.command("trace edit client server")
        await driven.sees("did not respond")
        await driven.press("enter")
        await driven.settled()
        assert driven.text().count("did not respond") == 1


@pytest.mark.parametrize(
    ("text", "is_meant"), [("db-", True), ("prod/db", True), ("db-1", False), ("bd-10", False)]
)
def test_only_a_part_of_a_name_selects_it(text: str, is_meant: bool) -> None:
    matcher = EndpointMatcher([Endpoint("pod", "db-10", "prod")])
    assert matcher.is_meant(text, matcher.choices(text, sources=True)) is is_meant


async def test_another_verdict_is_marked_at_the_stage_that_decides_it(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("server 8.8.8.8 tcp 80")
        await driven.press("e", *"prod/api", "enter", "enter")
        lines = (await driven.sees("◆", "prod/api-6b9f7:80")).splitlines()
        (row,) = (number for number, line in enumerate(lines) if "◆" in line)
        assert "ls_out_acl_eval" in lines[row + 1]


async def test_a_default_ping_is_named_and_does_not_pass_to_a_service(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client prod/api")
        await driven.sees("prod/api-6b9f7 icmp", "this is a ping")
        await driven.press("e", *"svc/kube-system/kube-dns")
        form = driven.app.screen
        await driven.until(lambda: (form.field("protocol").value, form.field("port").value) == ("udp", "53"))


async def test_the_field_with_an_unknown_name_has_the_cursor(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("trace client nosuch")
        await driven.sees("'nosuch' not found")
        await driven.until(lambda: driven.app.screen.focused_field == "destination")


async def test_a_service_with_the_name_of_the_pod_is_offered(running: Running) -> None:
    cluster = ChangedCluster(str(demo_path()))
    spec = {"clusterIP": "10.96.0.200", "clusterIPs": ["10.96.0.200"], "ports": [{"port": 80}]}
    cluster.add_object("Service", {"metadata": {"name": "server", "namespace": "default"}, "spec": spec})
    async with running(open_session=lambda: cluster.session) as driven:
        await driven.command("trace edit client server")
        await driven.sees("svc/default/server", "the Service of the same name")
