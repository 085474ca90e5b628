"""Find a packet that shows harm in a difference between the rows and our model of kube-ovn-controller.

The model is a guess, since Kube-OVN changes its rows in patch releases. So a difference is a problem only if the flows
treat a connection between existing ends otherwise than the objects specify. ``review.py`` is the entry point.

May import ``network`` and the layers below it.
"""
