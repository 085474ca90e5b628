"""``why POD --all`` on the saved model: the exit status and the steps for each kind of pod."""

import re

import pytest

from ko_tui.cli.entry import main
from tests.support.saved import MODEL_COMMAND, ON_MODEL


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize(
    ("pod", "status", "text"),
    [
        (
            "default/client",
            0,
            "default/client is set up, and no fault was found on its paths.",
        ),
        ("default/multi@net1", 0, "Address allocated net1.default.ovn.kubernetes.io/allocated"),
        ("default/vm1", 3, "Logical switch port vm1.default"),
        ("default/host-agent", 0, "it uses the network of its node (hostNetwork)"),
        ("default/completed", 0, "The pod has ended (Succeeded)"),
        ("default/pending", 1, "0/3 nodes are available: 3 Insufficient memory."),
        ("vpc2/tenant-b", 1, "Its OVS interface on kube-ovn-worker2 has no iface-id.\n"),
        ("default/web-0", 1, "a static route diverts its queries to 203.0.113.1"),
        ("default/web-0", 1, f"{MODEL_COMMAND} nbctl list Logical_Router_Static_Route"),
        ("vpc2/tenant-b", 1, "external_ids:iface-id=tenant-b.vpc2"),
        ("vpc2/tenant-b", 1, "Releasing lport tenant-b.vpc2"),
        ("vpc2/tenant-b", 1, "add port request for pod vpc2/tenant-b"),
    ],
)
def test_the_command_shows_the_steps(
    pod: str, status: int, text: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([ON_MODEL, "why", pod, "--all"]) == status
    assert text in re.sub(" +", " ", capsys.readouterr().out)
