"""ko_tui.ovn as another program uses it: the example of docs/integrations.md, its errors, and what it imports."""

from pathlib import Path
from zipfile import ZipFile

import pytest

from ko_tui import ovn
from ko_tui.errors import UsageError
from tests.support.recorded_traces import member


def test_a_database_is_loaded_from_its_own_file_or_a_saved_cluster(tmp_path: Path) -> None:
    backup = tmp_path / "ovnsb_db.db"
    backup.write_bytes(member("25.03.3", "ovnsb.db"))
    assert ovn.load_database(str(backup)).name == ovn.load_database(backup).name == "OVN_Southbound"
    assert ovn.load_database(str(ovn.DEMO)).name == "OVN_Southbound"


def test_a_saved_cluster_without_southbound_database_is_named(tmp_path: Path) -> None:
    with ZipFile(tmp_path / "cluster.kosnap", "w") as archive:
        archive.writestr("manifest.json", "{}")
    with pytest.raises(ovn.DatabaseFileError, match="has no southbound database"):
        ovn.load_database(tmp_path / "cluster.kosnap")


def test_wrong_options_are_named_in_whole_sentences() -> None:
    simulator = ovn.Simulator(ovn.load_database(ovn.DEMO))
    for options, message in (
        (ovn.SimulationOptions(ct=("neww",)), "Unknown connection tracking state: neww. Use new, est"),
        (ovn.SimulationOptions(lb_dst="10.0.0"), "Invalid address: 10.0.0. Use "),
    ):
        with pytest.raises(UsageError, match=message):
            simulator.run("ovn-default", 'inport == "client.default"', options)


def test_errors_are_the_documented_ones(tmp_path: Path) -> None:
    with pytest.raises(ovn.ExpressionError):
        ovn.parse_match("ip4 &&")
    with pytest.raises(ovn.ActionError):
        ovn.parse_actions("next(")
    with pytest.raises(ovn.DatabaseFileError):
        ovn.load_database(tmp_path / "missing.db")
    with pytest.raises(AttributeError, match="no_such_name"):
        _ = ovn.no_such_name


def test_types_are_published() -> None:
    assert (Path(ovn.__file__).parents[1] / "py.typed").is_file()
