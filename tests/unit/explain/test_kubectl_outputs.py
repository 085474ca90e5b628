"""``ko-tui explain`` on the output of kubectl, and on the files that it is saved in."""

import gzip
from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from ko_tui.ovn.explain.logs.messages import quoted_message
from ko_tui.ovn.explain.outputs.explain import explain_state
from ko_tui.ovn.explain.outputs.model import ExplainedState

SANDBOX = "Normal  SandboxChanged  4m  kubelet  Pod sandbox changed, it will be killed and re-created.\n"


def explained(text: str) -> ExplainedState:
    state = explain_state(text)
    assert state is not None
    return state


@pytest.mark.parametrize("quote", ['"', '\\"'])
@pytest.mark.parametrize(
    ("user", "key"), [("ann", "user_forbidden"), ("system:serviceaccount:a:b", "forbidden")]
)
def test_forbidden_distinguishes_users_from_service_accounts(user: str, key: str, quote: str) -> None:
    text = f"Error from server (Forbidden): pods is forbidden: User {quote}{user}{quote} cannot list resource"
    assert quoted_message(text).key == key


def test_a_recreated_sandbox_is_reported_after_its_cause() -> None:
    cause = "Warning  FailedCreatePodSandBox  4m  kubelet  no packets received from gateway 10.1.0.1\n"
    first, second = explained(SANDBOX + cause).problems
    assert "10.1.0.1" in first and "container runtime" in second


def test_wrong_address_counters_lead_to_the_ip_objects() -> None:
    message = quoted_message("subnet blue has 2 v6 ip in use, while the v6 using ip range is empty")
    assert message.weight == "warn" and "kubectl get ips" in message.next_step


@pytest.mark.parametrize("encoding", ["utf-16", "utf-8-sig"])
def test_a_byte_order_mark_selects_the_encoding(
    encoding: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (file := tmp_path / "events").write_text(SANDBOX, encoding)
    assert main(["explain", str(file)]) == 0
    assert "1x SandboxChanged" in capsys.readouterr().out


def test_a_truncated_file_is_reported_once(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "cut.log.gz").write_bytes(gzip.compress(SANDBOX.encode())[:20])
    main(["explain", str(tmp_path)])
    assert "".join(capsys.readouterr()).count("cut.log.gz") == 1
