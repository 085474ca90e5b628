"""Pinger pods in the lab's pod network. No package has kube-ovn-pinger, so ping(8) sends their packets."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.support.lab.api.store import Object
from tests.support.lab.objects.custom import ip_object
from tests.support.lab.places import run, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES
from tests.support.pinger_log import log_line, ping

PINGER = "kube-ovn-pinger"
UNKNOWN_WITHOUT_PINGERS = {"pod.resolver"}  # in why POD: the name server


class Pingers:
    """Replaces the lab's pingers, which are on the host network, for the rest of its life."""

    def __init__(self, lab: RunningLab) -> None:
        self._lab = lab
        lab.patch(
            "DaemonSet",
            PINGER,
            "kube-system",
            lambda item: item["spec"]["template"]["spec"].update(hostNetwork=False),
        )
        until(lambda: len(self.pods()) == len(NODES), "the new pingers")
        for pod in lab.made_pods.pods.values():
            record = ip_object(pod.lsp, pod.subnet, pod.ips, pod.mac, pod.node, pod.namespace, pod.name)
            lab.server.store.create(lab.server.catalogue.of("IP"), record)

    def pods(self) -> list[Object]:
        server = self._lab.server
        entries, _ = server.store.all(server.catalogue.of("Pod"), "kube-system")
        pods = (entry.object for entry in entries if entry.object["metadata"]["name"].startswith(PINGER))
        return [pod for pod in pods if not pod["spec"].get("hostNetwork") and pod["status"].get("podIP")]

    def log_file(self, pod: Object) -> Path:
        return self._lab.cluster.node_place(pod["spec"]["nodeName"]).path(f"/var/log/kube-ovn/{PINGER}.log")

    def run_round(self) -> int:
        """Ping each pinger from each, log the results, and return the number of failures."""
        with ThreadPoolExecutor() as pool:
            return sum(pool.map(self._ping_peers, self.pods()))

    @contextmanager
    def logging(self, rounds: int = 2) -> Iterator[None]:
        """Log some rounds, each of which takes a real pinger about 5 seconds, and clear the logs after the block."""
        for _ in range(rounds):
            self.run_round()
        try:
            yield
        finally:
            self.clear_logs()

    def clear_logs(self) -> None:
        for pod in self.pods():
            self.log_file(pod).write_text("")

    def _ping_peers(self, pod: Object) -> int:
        prefix = self._lab.runtime.exec_prefix(self._lab.server.controllers.sandbox(pod), "pinger")
        failures = 0
        with self.log_file(pod).open("a") as log:
            for peer in self.pods():
                address = peer["status"]["podIP"]
                has_failed = run(*prefix, "ping", "-c1", "-w1", "-i0.2", address, check=False).returncode != 0
                log.write(log_line(ping("pod", peer["metadata"]["name"], address, 3 * has_failed)))
                failures += has_failed
        return failures
