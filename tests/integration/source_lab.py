"""What the tests of the live source share: a lab with the API alone, and sources for its users."""

import contextlib
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.exec_stream import ExecTiming
from ko_tui.backend.access.kube.kubeconfig import Impersonation, load_kubeconfig
from ko_tui.backend.access.kube.watch import Backoff
from ko_tui.backend.access.source import PodRef
from tests.support.lab.handle import ApiOnlyLab

CLIENT = PodRef("default", "client", "client")


@pytest.fixture(scope="module")
def module_lab() -> Iterator[ApiOnlyLab]:
    with ApiOnlyLab() as lab:
        yield lab


@pytest.fixture
def lab(module_lab: ApiOnlyLab) -> Iterator[ApiOnlyLab]:
    """The module's lab, without the faults of the test before."""
    module_lab.faults.clear()
    yield module_lab
    module_lab.faults.clear()


@contextlib.contextmanager
def opened(
    lab: ApiOnlyLab,
    context: str = "admin",
    *,
    impersonate: Impersonation | None = None,
    timing: ExecTiming | None = None,
    backoff: Backoff | None = None,
    kubeconfig: str = "",
) -> Iterator[LiveSource]:
    """A source for a context of the lab."""
    target = load_kubeconfig(kubeconfig or str(lab.kubeconfig), {}).target(context, impersonate)
    source = LiveSource(target, timing=timing, backoff=backoff)
    try:
        yield source
    finally:
        source.close()


@pytest.fixture
def source(lab: ApiOnlyLab) -> Iterator[LiveSource]:
    with opened(lab) as live:
        yield live


def changed_config(lab: ApiOnlyLab, name: str, user: dict[str, Any], **cluster: Any) -> str:
    """A kubeconfig like the lab's with one context ``x``: ``user`` as given, ``cluster`` changed."""
    content = yaml.safe_load(lab.kubeconfig.read_text())
    described = content["clusters"][0]["cluster"] | cluster
    content["clusters"] = [{"name": "x", "cluster": {k: v for k, v in described.items() if v is not None}}]
    content["users"] = [{"name": "x", "user": user}]
    content["contexts"] = [{"name": "x", "context": {"cluster": "x", "user": "x"}}]
    path = lab.directory / name
    path.write_text(yaml.safe_dump(content))
    return str(path)
