"""The status and the events that a kubelet reports for a pod."""

import hashlib
from collections.abc import Sequence

from tests.support.lab.api.store import Object, now


def waiting(pod: Object, host_ip: str) -> Object:
    """Return the status of a pod that has no sandbox yet."""
    state = {"waiting": {"reason": "ContainerCreating"}}
    return {
        "phase": "Pending",
        "conditions": _conditions(has_sandbox=False, is_ready=False),
        "containerStatuses": [_container(c, state, False, 0) for c in pod["spec"]["containers"]],
        **_host(host_ip),
    }


def started(
    pod: Object, host_ip: str, ips: Sequence[str], since: str, phase: str, is_ready: bool, restarts: int
) -> Object:
    """Return the status of a pod whose containers run or have ended."""
    done = {"terminated": {"exitCode": 0, "reason": "Completed", "startedAt": since, "finishedAt": now()}}
    failed = {"terminated": done["terminated"] | {"exitCode": 1, "reason": "Error"}}
    state = {"Running": {"running": {"startedAt": since}}, "Succeeded": done, "Failed": failed}[phase]
    return {
        "phase": phase,
        "conditions": _conditions(has_sandbox=phase == "Running", is_ready=is_ready),
        "containerStatuses": [_container(c, state, is_ready, restarts) for c in pod["spec"]["containers"]],
        "initContainerStatuses": [
            _container(c, done, True, 0) for c in pod["spec"].get("initContainers", ())
        ],
        **addresses(ips),
        **_host(host_ip),
    }


def addresses(ips: Sequence[str]) -> Object:
    return {"podIP": ips[0], "podIPs": [{"ip": ip} for ip in ips]}


def unschedulable(nodes: int) -> Object:
    message = f"0/{nodes} nodes are available: {nodes} node(s) didn't match Pod's node affinity/selector."
    return {
        "conditions": [
            {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
        ]
    }


def sandbox_event(pod: Object) -> Object:
    """Return the event for a pod that kube-ovn-cni found no address for (kube-ovn pkg/daemon/handler.go, v1.16.2)."""
    namespace, name, uid = (pod["metadata"][key] for key in ("namespace", "name", "uid"))
    message = (
        "Failed to create pod sandbox: rpc error: code = Unknown desc = failed to setup network for sandbox "
        f'"{hashlib.sha256(uid.encode()).hexdigest()}": plugin type="kube-ovn" failed (add): RPC failed; '
        f"request ip return 500 no address allocated to pod {namespace}/{name} provider ovn, "
        "please see kube-ovn-controller logs to find errors"
    )
    return {
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": f"{name}.{uid[:8]}", "namespace": namespace},
        "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": namespace, "name": name, "uid": uid},
        "type": "Warning", "reason": "FailedCreatePodSandBox", "message": message, "count": 1,
        "source": {"component": "kubelet", "host": pod["spec"]["nodeName"]},
        "firstTimestamp": now(), "lastTimestamp": now(),
    }  # fmt: skip


def _host(ip: str) -> Object:
    return {"hostIP": ip, "hostIPs": [{"ip": ip}], "startTime": now()}


def _conditions(*, has_sandbox: bool, is_ready: bool) -> list[Object]:
    states = {
        "PodReadyToStartContainers": has_sandbox, "Initialized": True, "Ready": is_ready,
        "ContainersReady": is_ready, "PodScheduled": True,
    }  # fmt: skip
    return [
        {"type": name, "status": str(state), "lastTransitionTime": now()} for name, state in states.items()
    ]


def _container(container: Object, state: Object, is_ready: bool, restarts: int) -> Object:
    return {
        "name": container["name"], "image": container["image"], "imageID": "", "state": state, "ready": is_ready,
        "started": "running" in state, "restartCount": restarts,
    }  # fmt: skip
