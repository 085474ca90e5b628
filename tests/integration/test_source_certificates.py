"""Certificates that have ended: a cluster's own after a year, and the one in an old kubeconfig."""

import base64

import pytest

from ko_tui.backend.access.kube.tls import expired_at
from ko_tui.backend.access.source import PODS, ApiUnavailableError
from tests.integration.source_lab import changed_config, lab, module_lab, opened
from tests.support.lab.api import certificates
from tests.support.lab.api.identity import MASTERS
from tests.support.lab.handle import ApiOnlyLab

__all__ = ["lab", "module_lab"]


def test_an_old_kubeconfig_is_told_from_a_server_that_hangs_up(lab: ApiOnlyLab) -> None:
    certificate, key = lab.server.authority.client("admin", (MASTERS,), minutes=-60)
    ended = expired_at(certificate)
    assert ended.endswith(" UTC") and not expired_at(lab.server.authority.client("admin")[0])
    user = {
        f"client-{name}-data": base64.b64encode(content).decode()
        for name, content in (("certificate", certificate), ("key", key))
    }
    config = changed_config(lab, "old", user)
    with opened(lab, "x", kubeconfig=config) as source, pytest.raises(ApiUnavailableError) as caught:
        source.list(PODS)
    assert f"client certificate of this context expired {ended}" in caught.value.next_step


def test_the_server_s_own(monkeypatch: pytest.MonkeyPatch) -> None:
    issue = certificates.Authority._issue

    def late(self: certificates.Authority, name: str, *more: object, **options: object) -> certificates.Pem:
        return issue(self, name, *more, **options | ({"minutes": -60} if name == "kube-apiserver" else {}))  # type: ignore[arg-type]

    monkeypatch.setattr(certificates.Authority, "_issue", late)
    with ApiOnlyLab() as old, opened(old) as source, pytest.raises(ApiUnavailableError) as caught:
        source.list(PODS)
    assert caught.value.title == "The API server's certificate is not accepted"
    assert "certificate has expired." in caught.value.what and "kubeadm certs" in caught.value.next_step


@pytest.mark.parametrize(
    "text", [b"", b"no certificate", b"-----BEGIN CERTIFICATE-----\n=x\n-----END CERTIFICATE-----"]
)
def test_what_is_no_certificate_has_no_end(text: bytes) -> None:
    assert expired_at(text) == ""
