"""Plain-language explanations of OVN's flows, traces, state and history."""
