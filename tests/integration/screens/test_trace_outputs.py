"""The trace screen, the shell, -v and JSON have the same stages, count, word and sign."""

from collections.abc import Callable
from functools import partial

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.render.lines import plain
from ko_tui.render.outcome import outcome_sign
from ko_tui.widgets.rail_view import RailView
from tests.integration.screens.conftest import Running, open_demo
from tests.support.changed_model import model_with_early_drop
from tests.support.folders import FIXTURES
from tests.support.saved import open_model
from tests.support.trace_views import STAGE_COUNT, STAGE_ROW, disagreements, other_words, trace_views

FEATURES = partial(open_session, SessionOptions(snapshot=str(FIXTURES / "features" / "features.kosnap")))
REAL = partial(open_session, SessionOptions(snapshot=str(FIXTURES / "real" / "real-v1.16.2.kosnap")))
CASES: dict[str, tuple[Callable[[], Cluster], str]] = {
    "service": (open_demo, "client 10.96.0.10 udp 53"),
    "policy": (open_demo, "server prod/api tcp 80"),
    "security-group": (open_demo, "client prod/db-0 tcp 22"),
    "misrouted": (open_demo, "web-0 svc/kube-system/kube-dns udp 53"),
    "unbound": (open_demo, "vpc2/tenant-a vpc2/tenant-b icmp"),
    "firewall": (open_demo, "client host-agent tcp 9100"),
    "outside": (open_demo, "dhcp-pod 8.8.8.8 udp 53"),
    "flood": (open_demo, "client 10.16.255.255 icmp"),
    "itself": (open_demo, "client client icmp"),
    "private-subnet": (FEATURES, "shop/db-0 svc/vault/vault tcp 80"),
    "admin-policy": (REAL, "central/batch shop/legacy udp 53"),
    "blocked-endpoints": (REAL, "shop/web-1 svc/shop/web tcp 80"),
    "old-policy": (open_model, "default/server prod/api tcp 80"),
    "lost-reply": (open_model, "default/dhcp-pod default/web-0 tcp 8080"),
    "manual-acl": (partial(model_with_early_drop, "10.16.0.10"), "default/server default/client tcp 80"),
}


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("name", CASES)
async def test_all_outputs_of_a_trace_agree(running: Running, name: str) -> None:
    open_cluster, line = CASES[name]
    async with running(open_session=open_cluster, settings=Settings(start="console"), settle=False) as driven:
        screen = await driven.traced(line)
        views = trace_views(screen.session, line)
        assert views is not None
        assert not list(disagreements(views))
        outcome = views.path.result.outcome
        shown = driven.text()
        assert shown.splitlines()[2].split()[0] == outcome_sign(outcome)[0]
        assert not other_words(outcome, shown.split("\n", 2)[2])  # below the tabs, which count problems
        assert {int(count) for count in STAGE_COUNT.findall(shown)} == {len(views.document["stages"])}
        await driven.press("z")
        rail = screen.query_one(RailView)
        rows = "\n".join(plain(rail.line(index)) for index in range(rail.line_count()))
        assert STAGE_ROW.findall(rows) == STAGE_ROW.findall(views.verbose)
