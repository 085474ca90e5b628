"""Opening the app's session. Importing this module loads the backend."""

import argparse

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import session_options
from ko_tui.backend.access.kube.overrides import Overrides
from ko_tui.backend.access.session import open_session
from ko_tui.util.memory import limit_heap


def open_app_session(args: argparse.Namespace, context: str = "") -> Cluster:
    """Open a long-lived session for the options of the command line, or for another kubeconfig ``context``."""
    limit_heap()
    options = replace(session_options(args), is_long_lived=True)
    if context and context != options.context:  # --token and its kind are for the first cluster only
        options = replace(options, context=context, overrides=Overrides())
    return open_session(options)
