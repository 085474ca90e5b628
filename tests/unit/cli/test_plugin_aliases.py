"""The commands of the plugin of Kube-OVN 1.17 give the queries of ko-tui's own."""

import pytest

from ko_tui.cli.entry import main
from ko_tui.errors import UsageError
from ko_tui.syntax.global_options import find_command
from ko_tui.syntax.plugin_aliases import expand_alias
from ko_tui.syntax.query_parser import CommandLineParser, ParsedCommand


def parse(words: list[str]) -> ParsedCommand:
    position = find_command(words) or 0
    return CommandLineParser(words[position]).parse_command(words[:position], words[position + 1 :])


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("alias", "own"),
    [
        (
            "exec nbctl --context a -- --dry-run ls-add b -- show",
            "--context a nbctl --dry-run ls-add b -- show",
        ),
        ("exec ic-sbctl -- --allow-write --help", "icsbctl --allow-write --help"),
        ("exec --demo vsctl --node=a -- show", "--demo vsctl a show"),
        ("db health -o json", "nb dbstatus -o json"),
        ("db sb backup --output json", "sb backup json"),
        ("db nb kick ab12 --yes ab12", "nb kick ab12 --yes ab12"),
        ("diagnose cluster --read-only", "diagnose all --no-probes"),
        ("diagnose node --read-only a", "diagnose node a --no-probes"),
        (
            "diagnose connectivity --target tcp://10.0.0.1:80 --target udp://[fd00::1]:53",
            "diagnose IPPorts tcp-10.0.0.1-80,udp-fd00::1-53",
        ),
        ("diagnose environment", "env-check"),
        ("logs", "log all"),
        ("logs --output-dir a --component ovn", "log ovn --output-dir a"),
        ("logs --strict --concurrency 2", "log all --concurrency 2"),
        ("db nb restore --source-node a --dry-run", "nb restore --source-node a --dry-run"),
        (
            "-s https://a --insecure-skip-tls-verify=true restart",
            "--server https://a --insecure-skip-tls-verify reload",
        ),
        ("exec nbctl --timeout 5s -- --timeout=1 show", "--timeout 5s nbctl --timeout=1 show"),
        ("trace -n app web --target addr/10.0.0.8", "-n app trace pod/web 10.0.0.8 icmp"),
        (
            "trace svc/api --target=10.0.0.8 --protocol tcp --dst-port 443",
            "trace svc-pod/api 10.0.0.8 tcp 443",
        ),
        ("trace --engine ovn no/a --target ::1", "trace no/a ::1 icmp --ovn-only"),
        (
            "trace rc/a --target 10.0.0.8 --protocol arp --arp-op reply",
            "trace replicationcontroller/a 10.0.0.8 arp reply",
        ),
        (
            "trace localnet/a --target 10.0.0.8 --source-ip 10.0.0.2 --source-mac 2:0 --dst-mac 2:1 --node b",
            "trace localnet/a@b 10.0.0.8 icmp dst-mac=2:1 src-ip=10.0.0.2 src-mac=2:0 --ovs",
        ),
        ("capture -n app vm/a -- -n -s 100 -w -", "-n app tcpdump vm/a -s 100 -w -"),
        ("capture node/a -- -D", "whois node/a --interfaces"),
        ("capture lrp/a --observe-at lsp/b -- -c 1", "tcpdump lrp/a@b -c 1"),
        ("network inspect svc/a --output json", "whois svc-pod/a --interfaces -o json"),
        ("network inspect a -o table", "whois pod/a --interfaces"),
        ("restart", "reload"),
        ("acl listen --node a", "acl-sample listen --node a"),
    ],
)
def test_an_alias_gives_the_same_command(alias: str, own: str) -> None:
    assert parse(expand_alias(alias.split())) == parse(own.split())


@pytest.mark.parametrize(
    "line",
    [
        "exec nbctl show",
        "exec vsctl -- show",
        "exec vsctl --node a --node b -- show",
        "db sb restore",
        "db nb kick ab12 --yes --dry-run",
        "db nb backup --output --force",
        "diagnose cluster --read-only=false",
        "diagnose connectivity --target 10.0.0.1",
        "exec deploy/web -- date",
        "exec -l app=web -- date",
        "trace a --target 10.0.0.8 --dst-port 80",
        "trace a --target 10.0.0.8 --arp-op reply",
        "trace a --target 10.0.0.8 --node b",
        "trace localnet/a --target 10.0.0.8 --node b --engine ovn",
        "trace lrp/a --target 10.0.0.8 --engine all",
        "trace --target 10.0.0.8",
        "capture a --observe-at lsp/b",
        "capture a -- -D -c 1",
        "network list",
        "restart deploy/web",
    ],
)
def test_other_words_are_refused(line: str) -> None:
    with pytest.raises(UsageError):
        parse(expand_alias(line.split()))


@pytest.mark.parametrize(
    ("alias", "own"), [("exec nbctl -- ls-del join", "nbctl ls-del join"), ("restart", "reload")]
)
def test_the_guard_refuses_a_write(alias: str, own: str, capsys: pytest.CaptureFixture[str]) -> None:
    first, second = ((main(["--demo", *line.split()]), capsys.readouterr()) for line in (alias, own))
    assert first == second and first[0]


@pytest.mark.parametrize(("line", "alias"), [("db nb --help", "db nb kick"), ("help exec", "exec vsctl")])
def test_help_lists_the_aliases_of_a_group(line: str, alias: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(line.split()) == 0
    assert alias in capsys.readouterr().out


@pytest.mark.parametrize(
    ("line", "usual"),
    [
        ("trace -napps deploy/web --target 10.0.0.1", "trace -n apps deploy/web --target 10.0.0.1"),
        ("-napps capture pod/web -- -nn -c 1", "-n apps capture pod/web -- -nn -c 1"),
        ("network inspect web -otable", "network inspect web -o table"),
        ("exec --node worker vsctl -- show", "exec vsctl --node worker -- show"),
    ],
)
def test_the_order_and_the_spacing_of_flags_do_not_matter(line: str, usual: str) -> None:
    assert expand_alias(line.split()) == expand_alias(usual.split()) != usual.split()
