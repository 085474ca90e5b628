"""What a read-only user sees if the admission policy is from an earlier release, or is deleted."""

from contextlib import closing
from pathlib import Path

import pytest
import yaml

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.rbac import rbac_objects
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.admin.preflight import Preflight
from ko_tui.backend.commands.status.query import Status, StatusResult
from tests.integration.source_lab import opened
from tests.support.lab.api.identity import User
from tests.support.lab.running import RunningLab
from tests.support.rbac_resources import WITH_POLICIES

pytestmark = pytest.mark.lab


def test_status_names_an_outdated_and_a_missing_policy(tmp_path: Path) -> None:
    policy, binding, *roles = rbac_objects("read-only")
    *_, known = policy["spec"]["validations"]
    known["message"] = "ko-tui: this is not a known read-only command, or it is too long (revision 2)."
    known["expression"] = f"!variables.line.contains('ct-get-limits') && ({known['expression']})"

    with RunningLab() as lab, opened(lab) as admin:
        for item in (policy, binding, *roles):
            admin.create(WITH_POLICIES[item["kind"]], item["metadata"].get("namespace", ""), item)
        lab.server.authenticator.tokens["on-call"] = User("on-call", ("ko-tui:read-only",))
        content = yaml.safe_load(lab.kubeconfig.read_text())
        content["users"] = [{"name": "admin", "user": {"token": "on-call"}}]
        (tmp_path / "config").write_text(yaml.safe_dump(content))
        options = SessionOptions(kubeconfig=str(tmp_path / "config"), context="admin")

        def policy_keys(status: StatusResult) -> list[str]:
            return [finding.key for finding in status.findings if finding.key.startswith("preflight.")]

        with closing(open_session(options)) as session:
            status = Status().run(session)
            assert policy_keys(status) == ["preflight.outdated_policy"]
            assert "conntrack tables" in status.unchecked_parts
            assert status.health.partly_read == {chassis.node for chassis in status.chassis}
            preflight = Preflight().run(session)
            assert (preflight.ok, preflight.findings[0].key) == (None, "preflight.outdated_policy")
        admin.delete(WITH_POLICIES[binding["kind"]], "", binding["metadata"]["name"])
        with closing(open_session(options)) as session:
            status = Status().run(session)
            assert policy_keys(status) == ["preflight.no_policy"]
            assert status.unchecked_parts == []
