"""The kernel modules of ``kubectl ko tuning``, which existed from Kube-OVN 1.10 to 1.12.

It compiled a module in a privileged container on the administrator's machine, and copied the result into each
kube-ovn-cni pod. ko-tui prints those commands, and runs only the removal.
"""

import shlex

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CNI, runs_commands, tool_container
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.containers import image_release, image_tag
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import ClusterError, UsageError
from ko_tui.texts.i18n import N_, tr

FASTPATH_FILE = "/tmp/kube_ovn_fastpath.ko"
STT_FILES = "/tmp/openvswitch-kmod*.rpm"


class UnsupportedReleaseError(ClusterError):
    """This release of Kube-OVN has no kernel modules."""

    title = N_("Not supported by this Kube-OVN release")

    exit_code = 2


def module_plan(cluster: Cluster, action: str, system: str, arguments: tuple[str, ...] = ()) -> list[str]:
    """Return the shell commands that kubectl-ko ran for an action such as ``install-fastpath``.

    Raises UnsupportedReleaseError, or UsageError for an unknown ``system``.
    """
    cni_image = _supported_image(cluster, action)
    is_removal = action.startswith("remove")
    systems = ("centos",) if is_removal else ("centos7", "centos8")
    if system not in systems:
        raise UsageError(
            tr("{action} does not support the system {system!r}.", system=system, action=action),
            tr("Use {systems}.", systems=" or ".join(systems)),
        )
    files = STT_FILES if action.endswith("stt") else FASTPATH_FILE
    if is_removal:
        return [f"rm -f {files}   (in every kube-ovn-cni pod)"]
    copies = [_copy_command(files, tool_container(pod, CNI)) for pod in cluster.app_pods(CNI)]
    return [_build_command(cni_image, action, system, arguments), *copies]


def _supported_image(cluster: Cluster, action: str) -> str:
    """Return the image of kube-ovn-cni. Raises UnsupportedReleaseError unless its tag is from 1.10 to 1.12."""
    images = (image for pod in cluster.app_pods(CNI) for image in Pod(pod).images)
    image = next(filter(image_release, images), "")
    release = image_release(image)
    if release is None:
        raise UnsupportedReleaseError(
            tr("The Kube-OVN release cannot be derived from its images."),
            tr("Kernel modules are for 1.10 to 1.12 only."),
        )
    major, minor = release
    if major != 1 or not 10 <= minor <= 12:
        raise UnsupportedReleaseError(
            tr(
                "This cluster runs Kube-OVN {major}.{minor}; {action} existed from 1.10 to 1.12.",
                major=major,
                minor=minor,
                action=action,
            ),
            tr("Use ko-tui tuning check to read each node's performance settings."),
        )
    return image


def _build_command(cni_image: str, action: str, system: str, arguments: tuple[str, ...]) -> str:
    registry = cni_image.rpartition("/")[0] or "kubeovn"
    version = image_tag(cni_image).removeprefix("v")
    image = shlex.quote(f"{registry}/{system}-compile:v{version}")
    module = "stt" if action.endswith("stt") else "centos"
    step = "local-install" if action.startswith("local") else "install"
    script = shlex.quote(" ".join(("./module.sh", module, step, *arguments)))
    mounts = "-v /lib/modules:/lib/modules -v /usr/src:/usr/src -v /tmp:/tmp"
    return f"docker run --rm --privileged {mounts} {image} bash -c {script}"


def _copy_command(files: str, pod: PodRef) -> str:
    copy = f'kubectl cp -n {shlex.quote(pod.namespace)} -c {pod.container} "$file" {shlex.quote(pod.name)}:"$file"'
    return f"for file in {files}; do {copy}; done"


def remove_module(cluster: Cluster, action: str, *, on_text: OnText = quiet) -> list[str]:
    """Remove the files of a module from every kube-ovn-cni pod. Return a message for each pod where that failed."""
    problems: list[str] = []
    for pod in map(Pod, cluster.app_pods(CNI)):
        if not runs_commands(pod):
            problems.append(tr("{name} is not ready", name=pod.name))
            continue
        container = tool_container(pod.raw, CNI)
        files = _stt_files(cluster, container) if action == "remove-stt" else [FASTPATH_FILE]
        if files:
            run = cluster.run(container, ("rm", "-f", *files), writes=True)
            if run.exit_code != 0:
                problems.append(f"{pod.name}: {run.stderr.strip()}")
        on_text(tr("{name}: {files}", name=pod.name, files=", ".join(files) or tr("no files to remove")))
    return problems


def _stt_files(cluster: Cluster, container: PodRef) -> list[str]:
    listing = cluster.run(container, ("find", "/tmp", "-maxdepth", "1", "-name", "openvswitch-kmod*.rpm"))
    return [
        path for path in require_success(listing).stdout.split() if path.startswith("/tmp/openvswitch-kmod")
    ]
