"""Each input of ko-tui, in each ordinary form, gives the result of the plain file."""

import io
import json
import zipfile
from collections.abc import Callable
from contextlib import closing
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.access.kube.plugin_policy import PluginPolicyError, require_allowed
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.ko.database.restore.plan import _read_given
from ko_tui.cli.entry import main
from ko_tui.util.login import may_have_plugin
from tests.support.file_forms import ENCODINGS, PACKINGS, write_files
from tests.support.folders import FIXTURES

Run = Callable[..., str]
SNAPSHOT = FIXTURES / "real/installs/second-cni.kosnap"
LOG = """\
2027-01-08T07:00:24.213Z|00031|binding|INFO|Claiming lport web-0.default for this chassis.
2027-01-08T07:00:25.213Z|00032|rconn|WARN|unix:/var/run/openvswitch/br-int.mgmt: connection failed (No such file)
2027-01-08T07:00:26.213Z|00033|timeval|WARN|Unreasonably long 14150ms poll interval (647ms user, 749ms system)
"""
TRACE = """\
# tcp,reg14=0x8,vlan_tci=0x0000,nw_src=10.16.0.11,nw_dst=10.16.0.20,nw_ttl=64,tp_src=40000,tp_dst=80

ingress(dp="ovn-default", inport="server.default")
--------------------------------------------------
 0. ls_in_check_port_sec (northd.c:9985): ip4, priority 50, uuid 57337153
    drop;
"""
CONFIG = '# 值班\ntheme = "ko-day"\n[aliases]\ndns = "trace client 值"\n'
KUBECONFIG = """\
# 值班
current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://127.0.0.1:6443"}}]
users: [{name: a, user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: login}}}]
"""
KUBERC = "apiVersion: kubectl.config.k8s.io/v1\nkind: Preference\ncredentialPluginPolicy: DenyAll\n"

encodings = pytest.mark.parametrize("encoding", ENCODINGS)
packings = pytest.mark.parametrize("packing", PACKINGS)
texts = pytest.mark.parametrize(
    ("encoding", "packing"),
    [
        *(("utf-8", packing) for packing in PACKINGS),
        *((name, packing) for name in [*ENCODINGS][1:] for packing in ("plain", "gz", "folder")),
    ],
)


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Run:
    """Return a function that runs a successful command, and returns its output."""

    def run(*words: str, stdin: bytes = b"") -> str:
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin), "utf-8"))
        status = main(words)
        printed = capsys.readouterr()
        assert status == 0, printed
        return printed.out

    return run


@cache
def databases() -> dict[str, bytes]:
    with zipfile.ZipFile(SNAPSHOT) as archive:
        return {f"ovn{name}_db.db": archive.read(f"db/{name}.db") for name in ("nb", "sb")}


def saved(folder: Path, name: str, text: str, encoding: str, packing: str = "plain") -> str:
    (path,) = write_files(folder, PACKINGS[packing]({name: ENCODINGS[encoding](text)}))
    return path


def problems(output: str) -> Any:
    result = json.loads(output)
    (log,) = [*result.get("logs", {}).values(), *(part["explanation"] for part in result["sections"])]
    return log["problems"]


@texts
def test_a_log(run: Run, tmp_path: Path, encoding: str, packing: str) -> None:
    found = problems(run("explain", "--json", saved(tmp_path, "ovn-controller.log", LOG, encoding, packing)))
    assert len(found) == 2 and found == problems(run("explain", "--json", "--text", LOG))


@texts
def test_a_trace(run: Run, tmp_path: Path, encoding: str, packing: str) -> None:
    path = saved(tmp_path, "trace.txt", TRACE, encoding, packing)
    assert run("explain", path) == run("explain", "--text", TRACE)


@texts
def test_compared_traces(run: Run, tmp_path: Path, encoding: str, packing: str) -> None:
    path = saved(tmp_path, "trace.txt", TRACE, encoding, packing)
    assert json.loads(run("explain", "--json", path, "--compare", path))["ok"]


@encodings
@pytest.mark.parametrize("packing", ["plain", "gz"])
def test_a_trace_on_standard_input(run: Run, encoding: str, packing: str) -> None:
    (content,) = PACKINGS[packing]({"trace": ENCODINGS[encoding](TRACE)}).values()
    assert run("explain", stdin=content) == run("explain", "--text", TRACE)


@encodings
@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("--match -", "ip4 && tcp\n"),
        ("--match - --check", "ip4\ntcp\n"),
        ("--match - --against -", '{"match": "ip4", "microflow": "ip4"}\n' * 2),
    ],
    ids=["match", "check", "against"],
)
def test_matches_on_standard_input(run: Run, encoding: str, options: str, text: str) -> None:
    words = ("explain", *options.split())
    assert run(*words, stdin=ENCODINGS[encoding](text)) == run(*words, stdin=text.encode())


@encodings
@pytest.mark.parametrize("packing", ["plain", "gz", "standard input"])
def test_a_batch(run: Run, tmp_path: Path, encoding: str, packing: str) -> None:
    text = json.dumps({"microflow": 'inport == "ovn-default-ovn-cluster" && ip4 && vlan.present'}) + "\n"
    path = saved(tmp_path, "batch.jsonl", text, encoding, packing) if packing in PACKINGS else "-"
    answer = run("--snapshot", str(SNAPSHOT), "trace", "--batch", path, stdin=ENCODINGS[encoding](text))
    assert json.loads(answer)["verdict"] == "dropped"


@packings
def test_database_files(run: Run, tmp_path: Path, packing: str) -> None:
    options = [f"--snapshot={path}" for path in write_files(tmp_path, PACKINGS[packing](databases()))]
    assert "ovn-default" in run(*options, "nbctl", "list", "Logical_Switch")
    assert "ovn-default" in run(*options, "sbctl", "list", "Datapath_Binding")


@packings
def test_a_snapshot(run: Run, tmp_path: Path, packing: str) -> None:
    (path,) = write_files(tmp_path, PACKINGS[packing]({"case.kosnap": SNAPSHOT.read_bytes()}))
    query = ("whois", "--json", "ovn-default")
    assert (
        run("--snapshot", path, *query).count("Subnet")
        == run("--snapshot", str(SNAPSHOT), *query).count("Subnet")
        > 0
    )


@packings
def test_an_earlier_snapshot(tmp_path: Path, packing: str) -> None:
    earlier, later = (FIXTURES / f"releases/{release}/cluster.kosnap" for release in ("0.5.0", "0.6.0"))
    (path,) = write_files(tmp_path, PACKINGS[packing]({"case.kosnap": earlier.read_bytes()}))
    with closing(open_session(SessionOptions(snapshot=str(later), history=(path,)))) as cluster:
        (opened,) = cluster.earlier_snapshots
        assert opened.source.archive.manifest.program == "ko-tui 0.5.0"


@packings
def test_the_file_of_a_restore(tmp_path: Path, packing: str) -> None:
    backup = databases()["ovnnb_db.db"]
    (path,) = write_files(tmp_path, PACKINGS[packing]({"ovnnb_db.backup": backup}))
    assert _read_given(Path(path))[0] == backup


@encodings
def test_the_configuration(run: Run, tmp_path: Path, encoding: str) -> None:
    printed = run("--config", saved(tmp_path, "config.toml", CONFIG, encoding), "config")
    assert 'theme = "ko-day"' in printed and '"dns" = "trace client 值"' in printed


@encodings
@pytest.mark.parametrize("end", ["", "---\n"], ids=["one document", "separator"])
def test_a_kubeconfig(tmp_path: Path, encoding: str, end: str) -> None:
    path = saved(tmp_path, "kubeconfig", KUBECONFIG + end, encoding)
    assert load_kubeconfig(path, {}).target().cluster.server == "https://127.0.0.1:6443"
    assert may_have_plugin(path)


@encodings
def test_a_kuberc(tmp_path: Path, encoding: str) -> None:
    with pytest.raises(PluginPolicyError, match="forbids login"):
        require_allowed("login", saved(tmp_path, "kuberc", KUBERC, encoding))


@pytest.mark.parametrize("log_lines", [1, 90])
def test_a_packed_trace_after_log_lines(run: Run, tmp_path: Path, log_lines: int) -> None:
    text = LOG.splitlines(keepends=True)[-1] * log_lines + TRACE
    assert run("explain", saved(tmp_path, "trace.txt", text, "utf-8", "gz")) == run("explain", "--text", text)
