"""The names of OVN's two databases."""

from __future__ import annotations

from typing import Literal

DatabaseName = Literal["nb", "sb"]
SCHEMA = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}
