"""The labels of all pods, which the inventory does not keep."""

from collections.abc import Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.source import PODS, NotInSnapshotError
from ko_tui.backend.model.shared_facts import survey_fact

PodLabels = Mapping[tuple[str, str, str], Mapping[str, str]]
"""By namespace, name and UID: a pod that was recreated has the same name."""


@survey_fact
def pod_labels(cluster: Cluster) -> PodLabels:
    """Return the labels of all pods; none if the source has only OVN's databases. Raises ClusterError.

    A pod that was just created may be missing.
    """
    try:
        return {(pod.namespace, pod.name, pod.metadata.uid): pod.labels for pod in cluster.objects(PODS)}
    except NotInSnapshotError as error:
        note_missed(error)
        return {}
