"""The mark for tests that send frames through Open vSwitch."""

from __future__ import annotations

import os
import shutil

import pytest

_PROGRAMS = ("ovn-northd", "ovn-controller", "ovs-vswitchd")
_MISSING = [name for name in _PROGRAMS if shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin") is None]
needs_dataplane = pytest.mark.skipif(bool(_MISSING), reason=f"not installed: {_MISSING}")
