"""Survey the logical flows of a cluster."""

from collections.abc import Iterator
from itertools import batched

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import step
from ko_tui.backend.model.facts.northd import ovn_version
from ko_tui.backend.model.shared_facts import survey_fact
from ko_tui.ovn.explain.flow_survey import FlowSurvey
from ko_tui.ovn.explain.stored_flows import stored_flows
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.texts.i18n import N_

_BATCH = 5000


@survey_fact
def flow_survey(cluster: Cluster) -> FlowSurvey:
    """Return the survey of the copy of the southbound database. Raises ClusterError."""
    database = cluster.database("sb")

    def find_flows(*texts: str) -> Iterator[Flow]:
        with step(N_("{done:,} flows listed")) as listing:
            for batch in batched(stored_flows(database, *texts), _BATCH, strict=False):
                yield from batch
                listing.advance(len(batch))

    return FlowSurvey(find_flows, ovn_version(cluster))
