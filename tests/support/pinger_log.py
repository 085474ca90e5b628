"""Lines as kube-ovn-pinger logs them."""

API_OK = "connect to apiserver success in 9.36ms"
API_FAILS = "failed to connect to apiserver: dial tcp 10.96.0.1:443: i/o timeout"
DNS_OK = "resolve dns kubernetes.default to [10.96.0.1] in 27.94ms"
DNS_FAILS = "failed to resolve dns kubernetes.default, lookup kubernetes.default: i/o timeout"


def ping(kind: str, name: str, address: str, lost: int = 3) -> str:
    return f"ping {kind}: {name} {address}, count: 3, loss count {lost}, average rtt 0.00ms"


def log_line(message: str) -> str:
    level = "E" if message.startswith("failed") else "I"
    return f"{level}1228 19:02:31.043427       1 ping.go:220] {message}\n"
