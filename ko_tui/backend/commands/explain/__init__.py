"""The command ``explain``: the output of OVN's tools, a match or an action in plain language."""
