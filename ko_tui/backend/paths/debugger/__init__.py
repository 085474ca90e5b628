"""Questions about a finished trace. The local copy of the flows answers them, so they wait for no exec.

``rivals``: why did this flow win? ``nearest_packet``: what would take another? ``fork``: where do two traces diverge?

May import ``paths`` and the layers below it.
"""
