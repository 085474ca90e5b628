"""Commands take a name as a screen prints it, and the destination in an application's error."""

import json
import shlex

import msgspec
import pytest

from ko_tui.backend.access.cluster.tool_calls import prepare_call
from ko_tui.backend.access.recorded import ConnectionKey
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.commands.explain.query import Explain
from ko_tui.backend.commands.ko.tools.run import container_of
from ko_tui.backend.model.names.application_errors import as_destination, error_target
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.cli.entry import main
from ko_tui.util.short_names import matching_names
from tests.support.saved import ON_MODEL, open_model

API = "tcp://10.16.0.20:80"
API6 = "tcp://[fd00:10:16::14]:80"
ERRORS = {
    "read tcp 10.16.0.20:80->10.16.0.10:41234: connection reset": API,
    "write tcp [fd00:10:16::14]:80->[fd00:10:16::a]:4123: write: broken pipe": API6,
    'Get "http://api.prod/health": dial tcp 10.16.0.20:80: i/o timeout': API,
    "read tcp 10.16.0.10:41234->10.16.0.20:80: read: connection reset by peer": API,
    "dial tcp [fd00:10:16::14]:80: connect: no route to host": API6,
    "dial tcp: lookup web on 10.96.0.10:53: read udp 10.16.0.1:9->10.96.0.10:53: i/o timeout": "udp://10.96.0.10:53",
    "dial tcp: lookup web.default on 10.96.0.10:53: no such host": "web.default",
    'Get "https://me:secret@web.default/a?b=c": context deadline exceeded': "tcp://web.default:443",
    "curl: (28) Failed to connect to 10.16.0.20 port 80 after 2001 ms: Timeout was reached": API,
    "curl: (7) Failed to connect to fd00:10:16::14 port 80: Connection refused": API6,
    "curl: (7) Failed connect to web:80; Connection refused": "tcp://web:80",
    "curl: (6) Could not resolve host: web": "tcp://web",
    "java.net.ConnectException: Connection refused: api.prod/10.16.0.20:80\n at a.B(B.java:12)": API,
    "ConnectTimeoutException: connection timed out: /fd00:10:16:0:0:0:0:14:80": API6,
    "failed to connect to /10.16.0.20 (port 80) from /10.16.0.10 (port 4242) after 10000ms": API,
    "PSQLException: Connection to db.prod:5432 refused.": "tcp://db.prod:5432",
    "java.net.UnknownHostException: web.default.svc.cluster.local": "web.default.svc.cluster.local",
    "HTTPConnectionPool(host='10.16.0.20', port=80): Max retries exceeded with url: /": API,
    "OSError: [Errno 113] Connect call failed ('fd00:10:16::14', 80, 0, 0)": API6,
    "Error: connect ETIMEDOUT 10.16.0.20:80": API,
    "Error: connect ECONNREFUSED fd00:10:16::14:80": API6,
    "Error: getaddrinfo EAI_AGAIN web.default": "web.default",
    '10:11:12 [error] upstream timed out, client: 10.0.0.1, upstream: "http://10.16.0.20:80/", host: "a:81"': API,
    'psql: error: connection to server at "api" (10.16.0.20), port 80 failed: Connection timed out': API,
    'psql: error: connection to server at "10.16.0.20", port 80 failed: timeout expired': API,
    "wget: can't connect to remote host (10.16.0.20): Connection refused": "10.16.0.20",
}


@pytest.mark.sample(cases=9)
@pytest.mark.parametrize("text", ERRORS)
def test_the_destination_in_an_error(text: str) -> None:
    assert as_destination(text) == ERRORS[text]


@pytest.mark.parametrize(
    "text",
    [
        "a 10.16.0.20:80 tcp",
        "10:11:12 error in main.go:80",
        "error: 10.0.0.1:80, 10.0.0.2:80",
        "listen tcp 10.16.0.12:8080: bind: cannot assign requested address",
        "bind() to 10.16.0.12:80 failed (99: Cannot assign requested address)",
        "Error: listen EADDRNOTAVAIL: address not available 10.16.0.12:80",
        "read tcp 10.16.0.20:50051->10.16.0.10:41234: connection reset",
    ],
)
def test_no_destination_is_guessed(text: str) -> None:
    assert error_target(text) is None


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", ["whois", "trace client"])
@pytest.mark.parametrize("quote", ["'", ""])
def test_commands_take_an_error(command: str, quote: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert (
        main([ON_MODEL, *shlex.split(f"{command} {quote}dial tcp 10.16.0.20:80: i/o timeout{quote} --json")])
        == 0
    )
    assert "prod/api-6b9f7" in json.dumps(json.loads(capsys.readouterr().out))


def test_explain_suggests_a_check_of_the_destination() -> None:
    query = Explain(text="Error: connect ETIMEDOUT 10.16.0.20:80")
    assert query.run().findings[0].next_step.endswith("why 10.16.0.20 tcp 80")


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("text", "key"),
    [
        *((name, "node/kube-ovn-worker2") for name in ("worker2", "…worker2", "..worker2", "node/worker2")),
        *((name, "node/kube-ovn-worker") for name in ("worker", "node//kube-ovn-worker", "node//…worker")),
        *((name, "prod/api-6b9f7") for name in ("api-6b9f7", "ap…9f7", "prod/a…9f7")),
        ("kube-dns", "svc/kube-system/kube-dns"),
    ],
)
def test_a_printed_name(text: str, key: str) -> None:
    assert find_destination(open_model(), text, "default").key == key


def test_a_node_in_an_older_recording_gets_its_current_key() -> None:
    saved = '{"client": "node//a", "target": "10.0.0.1", "protocol": "icmp", "receiver": "node//b"}'
    assert msgspec.json.decode(saved, type=ConnectionKey).line() == "node/a node/b icmp"


def test_a_host_without_its_domain() -> None:
    assert matching_names("…1-5", ["ip-10-1-5.ec2.internal", "ip-10-1-50.ec2.internal"]) == [
        "ip-10-1-5.ec2.internal"
    ]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", ["why web-…", "why api-6b9f7 -n default", "--allow-write why worker2"])
def test_no_name_is_guessed(line: str) -> None:
    assert main([ON_MODEL, *line.split()]) == 2


def test_a_tool_that_writes_needs_the_whole_name() -> None:
    cluster = open_model()
    assert container_of(cluster, prepare_call(["vsctl", "…worker2", "show"])) == cluster.ovs(
        "kube-ovn-worker2"
    )
    with pytest.raises(UnknownNameError):
        container_of(cluster, prepare_call(["vsctl", "worker2", "add-br", "a"], "allow-write"))


def test_the_error_of_a_listener_is_not_traced(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "trace", "client", "listen tcp 10.16.0.12:80: bind: cannot assign"]) == 2
    assert "exactly one destination" in capsys.readouterr().err
