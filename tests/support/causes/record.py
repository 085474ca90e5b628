"""``python -m tests.support.causes.record``: make the breaks and the pods with the real controller, and save
the cluster.

It writes the snapshot, the time of each break, and the controller's warnings and errors. It needs what ``make lab``
needs for the real controller.
"""

import json
import subprocess
import sys
import time
from collections.abc import Sequence

from ko_tui.ovn.explain.changes.deltas import MERGE_SECONDS
from tests.support.causes.breaks import BREAKS, Step, policy
from tests.support.causes.files import RECORD, SNAPSHOT
from tests.support.causes.objects import manifest
from tests.support.causes.pods import PODS, pod
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.lab.places import LabFailed
from tests.support.recordings import write_records


def take_steps(lab: ControllerLab, steps: Sequence[Step]) -> None:
    """Make some changes at once, and wait so long that the next ones are a change of their own."""
    objects = [step for step in steps if isinstance(step, dict)]
    results = [lab.kubectl(*step) for step in steps if isinstance(step, tuple)]
    for result in [*results, *([lab.send("apply", objects)] if objects else [])]:
        if result.returncode:
            raise LabFailed(result.stdout)
    if steps:
        lab.settle()
        time.sleep(MERGE_SECONDS)


def make_breaks(lab: ControllerLab) -> list[tuple[float, float]]:
    """Make and repair each break, and return from when to when each was made."""
    periods = []
    for case in BREAKS:
        take_steps(lab, case.setup)
        start = time.time()
        take_steps(lab, case.change)
        periods.append((start, time.time()))
        take_steps(lab, case.repair)
    return periods


def make_pods(lab: ControllerLab) -> None:
    """Create the pods that get no network, after the objects that stand in their way."""
    setup = [item for case in PODS for item in case.setup]
    lab.apply(*(item for item in setup if item["kind"] != "Pod"))
    lab.apply(*(item for item in setup if item["kind"] == "Pod"))
    lab.apply(*(item for case in PODS for item in case.objects))


def add_vpc_dns(lab: ControllerLab) -> None:
    """Give Vpc ten-b DNS of its own, which a policy keeps its pod b1 from reaching."""
    config = {"enable-vpc-dns": "true", "coredns-vip": "10.96.0.3", "coredns-image": "app:1"}
    config |= {"nad-name": "ovn-nad", "nad-provider": "ovn-nad.default.ovn"}
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "data": config}
    network = {"cniVersion": "0.3.1", "type": "kube-ovn", "provider": config["nad-provider"]}
    take_steps(lab, [manifest("NetworkAttachmentDefinition", "default/ovn-nad", config=json.dumps(network))])
    take_steps(lab, [config_map | {"metadata": {"name": "vpc-dns-config", "namespace": "kube-system"}}])
    time.sleep(5)  # the controller reads this ConfigMap on a timer, and gives no sign of it
    take_steps(lab, [manifest("VpcDns", "b", vpc="ten-b", subnet="ten-b-net", replicas=1)])
    take_steps(lab, [policy("tenant-b/no-egress", "b", egress=[]), pod("tenant-b/b2", {})])


def save(lab: ControllerLab, periods: Sequence[tuple[float, float]]) -> None:
    """Write the snapshot and the record."""
    SNAPSHOT.unlink(missing_ok=True)
    command = [sys.executable, "-m", "ko_tui", "snapshot", "save", str(SNAPSHOT)]
    subprocess.run(command, env=lab.environment(), check=True)
    log = lab.kubelet.controllers[0].log.read_text().splitlines()
    problems = {line.partition("] ")[2]: line for line in log if line.startswith(("W", "E")) and "] " in line}
    events = json.loads(
        lab.kubectl("get", "events", "-A", "-o", "json", "--field-selector=type=Warning").stdout
    )
    messages = {event["metadata"]["name"]: event["message"] for event in events["items"]}
    write_records(RECORD, [{"periods": periods, "log": list(problems.values()), "events": messages}])


def main() -> None:
    with ControllerLab() as lab:
        periods = make_breaks(lab)
        add_vpc_dns(lab)
        make_pods(lab)
        save(lab, periods)


if __name__ == "__main__":
    main()
