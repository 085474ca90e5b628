"""The columns of Pods. They are needed before the first paint, so this imports nothing of the model."""

from ko_tui.texts.i18n import N_

CELL_TITLES = {
    "port": N_("PORT"),
    "gateway": N_("GATEWAY"),
    "dns": "DNS",
    "api": "API",
    "policy": N_("POLICY"),
}
"""The column of each result that an endpoint has."""
