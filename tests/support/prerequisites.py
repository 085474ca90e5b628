"""Marks that skip a test where something that it needs is missing."""

import os
import shutil

import pytest

from tests.support.lab.kube_ovn.programs import CONTROLLER_VARIABLE, has_controller
from tests.support.lab.places import environment


def needs_programs(*names: str) -> pytest.MarkDecorator:
    """Return a mark that names the programs that are not installed. In CI, the test runs and fails instead."""
    missing = [name for name in names if not shutil.which(name, path=environment()["PATH"])]
    return pytest.mark.skipif(
        bool(missing) and os.environ.get("CI") != "true", reason=f"not installed: {', '.join(missing)}"
    )


needs_ovn = needs_programs("ovn-northd", "ovn-nbctl", "ovn-trace", "ovsdb-tool")
needs_dataplane = needs_programs("ovn-northd", "ovn-controller", "ovs-vswitchd")
needs_kubectl = needs_programs("kubectl")
needs_tmux = needs_programs("tmux")
needs_controller = pytest.mark.skipif(not has_controller(), reason=f"needs {CONTROLLER_VARIABLE}")
