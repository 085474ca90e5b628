"""The whole lab: a real OVN cluster, and the API in front of it."""

import os
import subprocess
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from tests.support.lab.api.runtime import Runtime
from tests.support.lab.api.server import ApiServer
from tests.support.lab.api.status import ApiError
from tests.support.lab.central_pods import ClusterRuntime
from tests.support.lab.cluster import Database, Lab, clean_stale
from tests.support.lab.handle import TOKENS, ApiOnlyLab
from tests.support.lab.image import Image
from tests.support.lab.leader_vips import follow_leaders
from tests.support.lab.leaders import Role
from tests.support.lab.made_pods import MadePods
from tests.support.lab.places import until
from tests.support.lab.real.server import RealServer, assets
from tests.support.lab.upgrade import upgraded

HAS_PODS_OF_1_17 = os.environ.get("LAB_PODS") == "1.17"


class RunningLab(ApiOnlyLab):
    """``with RunningLab() as lab:`` gives all of ApiOnlyLab, ``lab.cluster`` (the Lab: raft members, northd, ping),
    and leader labels that follow the real roles. Raises LabUnavailable where no cluster can run.

    With ``KUBEBUILDER_ASSETS`` set, a real kube-apiserver and etcd take the place of the lab's own API server.
    With ``LAB_PODS=1.17``, the pods on the nodes have the rights and programs of that release.
    """

    def __init__(self, directory: Path | None = None, *, port: int = 0) -> None:
        self.cluster = self._ovn(directory / "ovn" if directory else None)
        self._upgrade = ExitStack()
        super().__init__(directory, port=port)

    def start(self) -> None:
        clean_stale()
        self.cluster.directory.mkdir(parents=True, exist_ok=True)
        self.cluster.start()
        if isinstance(self.server, RealServer):
            self.server.prepare()
        super().start()
        if HAS_PODS_OF_1_17:
            self._upgrade.enter_context(upgraded(self))

    def stop(self) -> None:
        try:
            with suppress(ApiError):  # a test has replaced a pod
                self._upgrade.close()
            super().stop()
        finally:
            self.cluster.stop()

    @property
    def image(self) -> Image:
        """What commands find in Kube-OVN's pods."""
        assert isinstance(self.runtime, ClusterRuntime)
        return self.runtime.image

    @property
    def made_pods(self) -> MadePods:
        assert isinstance(self.runtime, ClusterRuntime)
        return self.runtime.made

    def wait_for_raft(self) -> None:
        """Wait until all members follow one leader again, and the labels name it: a frozen switch cuts one off."""

        def agree(database: Database) -> bool:
            roles, terms = zip(*(self.cluster.status(index, database) for index in range(3)), strict=True)
            return sorted(roles) == ["follower", "follower", "leader"] and len(set(terms)) == 1

        until(lambda: agree("nb") and agree("sb"), "the members to follow one leader", step=0.1)
        self.cluster.sync()
        self.labels.check()

    def shell(self, place: str, command: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command in the cluster; see ``Lab.shell``."""
        return self.cluster.shell(place, command)

    def _ovn(self, directory: Path | None) -> Lab:
        return Lab(directory)

    def _runtime(self) -> Runtime:
        return ClusterRuntime(self.cluster)

    def _server(self) -> ApiServer:
        binaries = assets()
        if binaries is None:
            return super()._server()
        return RealServer(self.directory / "api", binaries, self.runtime, dict(TOKENS))

    def _leads(self, node: str) -> dict[Role, bool]:
        assert isinstance(self.runtime, ClusterRuntime)
        return self.runtime.leads(node)

    def _background(self) -> list[Any]:
        return [*super()._background(), partial(follow_leaders, self, self.cluster)]

    def _cluster_faults(self) -> dict[str, Callable[..., Any]]:
        cluster = self.cluster
        return {
            **super()._cluster_faults(),
            "kill_raft_member": cluster.kill_raft_member,
            "start_raft_member": cluster.start_raft_member,
            "stop_northd": cluster.stop_northd,
            "start_northd": cluster.start_northd,
            "pause_northd": cluster.pause_northd,
        }
