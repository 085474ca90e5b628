"""Find out whether a node's ovn-controller rejects flows of an ovn-northd from another release.

ovn-controller logs such a flow once, with a rate limit, and goes on without it (OVN 23.03, controller/lflow.c).
"""

from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.pods import CENTRAL, OVS_LABELS, running_pod, tool_container
from ko_tui.backend.access.kinds.containers import image_tag
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PodRef
from ko_tui.errors import KoError
from ko_tui.ovn.explain.logs.keys import MessageKey
lazy from ko_tui.backend.model.facts.daemon_logs import read_log
lazy from ko_tui.ovn.explain.logs.messages import MAX_QUOTED

MAX_AGE = 60.0  # seconds
_UNKNOWN_FIELD = "expecting field name"  # other errors in a match are those of a user's ACL


class RejectedFlow(NamedTuple):
    """The ``error`` about a flow, with the releases of the node and of ovn-central."""

    error: str
    own: str
    central: str


def rejected_flow(cluster: Cluster, node: str) -> RejectedFlow | None:
    """Return the last flow that a node rejected; None if its log shows none.

    The log is read only if the node runs another release than ovn-central. Raises KoError if that read fails.
    """
    try:
        own, others = releases(cluster, node)
        container = tool_container(running_pod(cluster.app_pods(*OVS_LABELS), node))
    except KoError as unread:
        note_missed(unread)
        return None
    if not others:
        return None
    read = partial(_last_error, cluster, container)
    error = cluster.cache.get(("rejected flow", container.name), read, max_age=MAX_AGE).value
    if isinstance(error, KoError):
        raise error.detached()
    return RejectedFlow(error, ", ".join(sorted(own)), ", ".join(sorted(others))) if error else None


def releases(cluster: Cluster, node: str) -> tuple[set[str], set[str]]:
    """Return the releases of ovs-ovn on a node, and the other ones of ovn-central. Raises KoError."""
    own = set(map(_release, Pod(running_pod(cluster.app_pods(*OVS_LABELS), node)).images))
    return own, {_release(image) for pod in cluster.app_pods(CENTRAL) for image in Pod(pod).images} - own


def _release(image: str) -> str:
    """Return the tag of an image without a variant such as ``-dpdk``; the image itself if it has no tag."""
    return image_tag(image).partition("-")[0] or image


def _last_error(cluster: Cluster, container: PodRef) -> str | KoError:
    """Return the last error about a flow, or "". A failed read is returned, so that it is not repeated at once."""
    try:
        log = read_log(cluster, container)
    except KoError as error:
        return error.detached()
    for message in filter(None, (line.message() for line in reversed(log) if "|lflow|" in line.text)):
        if message.key == MessageKey.BAD_ACTIONS or (
            message.key == MessageKey.BAD_MATCH and _UNKNOWN_FIELD in message.text
        ):
            return message.text.rpartition('": ')[2].rstrip(".")[:MAX_QUOTED]
    return ""
