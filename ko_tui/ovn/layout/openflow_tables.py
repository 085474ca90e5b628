"""The numbers of the OpenFlow tables of the integration bridge in each OVN release (``oftables.toml``)."""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, Literal

from ko_tui.ovn.versions import OvnVersion, value_in
from ko_tui.util.data_files import load_toml


@cache
def openflow_data() -> dict[str, Any]:
    """Return the content of the data file."""
    return load_toml(Path(__file__).with_name("oftables.toml"))


@cache
def table_numbers(version: OvnVersion) -> dict[str, int]:
    """Return the number of each table by its key. ``ingress`` and ``egress`` are the first of those pipelines."""
    data = openflow_data()
    tables = {**data["tables"], "ingress": data["ingress"], "egress": data["egress"]}
    return {key: int(number) for key, numbers in tables.items() if (number := value_in(version, numbers))}


@cache
def table_keys(version: OvnVersion) -> dict[int, str]:
    """Return the key of each table number: the reverse of :func:`table_numbers`."""
    return {number: key for key, number in table_numbers(version).items()}


@cache
def pipeline_lengths(version: OvnVersion) -> Mapping[Literal["ingress", "egress"], int]:
    """Return how many logical tables each pipeline may have."""
    ingress, egress = (value_in(version, openflow_data()[key]) for key in ("ingress_length", "egress_length"))
    return {"ingress": int(ingress), "egress": int(egress)}
