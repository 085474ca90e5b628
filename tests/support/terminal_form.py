"""Fill in the trace form in tmux."""

from tests.integration.e2e.terminal import Terminal


def compose(terminal: Terminal) -> str:
    """Choose default/client, trace to the web Service, read the result."""
    terminal.wait("Dropping now")
    terminal.keys("2")
    terminal.wait("NAMESPACE", "client")
    terminal.keys("/")
    terminal.type("client")
    terminal.wait("› /client", "1 of ")
    terminal.keys("Enter")
    terminal.wait("t trace")
    terminal.keys("t")
    terminal.wait("From", "default/client")
    terminal.type("kube-dns")
    terminal.wait("svc/kube-system/kube-dns")
    terminal.keys("Enter")
    terminal.wait("[svc/kube-system/kube-dns", "enter trace")
    terminal.keys("Enter")
    return terminal.wait("2 of 2 endpoints", "ls_in_lb", "Picks an endpoint")
