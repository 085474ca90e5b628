"""Skip tests where OVN is not installed."""

from __future__ import annotations

import shutil

import pytest

PATH = "/usr/bin:/usr/sbin"
needs_ovn = pytest.mark.skipif(not shutil.which("ovn-northd", path=PATH), reason="OVN is not installed")
