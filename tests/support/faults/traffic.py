"""Commands that send and serve the traffic of the kernel lab.

They use ping and Perl, because Python takes seconds to start on an emulated CPU. A ``Traffic`` has two commands for the
same packets: one sends for minutes, the other tests for a few seconds whether any is lost.
"""

import shlex
from dataclasses import dataclass

SECONDS = 240
"""How long a client sends."""
PORT = 9000
"""Of ``server``, for TCP and UDP."""

_SERVER = r"""
use IO::Socket::IP;
my ($protocol, $port, $pid_file) = @ARGV;
my $server = IO::Socket::IP->new(
    LocalHost => "::", V6Only => 0, LocalPort => $port, Proto => $protocol, ReuseAddr => 1,
    $protocol eq "tcp" ? (Listen => 64) : ()) or die $@;
if (my $pid = fork) { setpgrp $pid, $pid; open my $file, ">", $pid_file or die $!; print $file $pid; exit }
open STDOUT, ">", "/dev/null"; open STDERR, ">", "/dev/null"; $SIG{CHLD} = "IGNORE";
while ($protocol eq "udp") {
    my $peer = recv $server, my $data, 65535, 0;
    send $server, $data, 0, $peer if $data =~ /^echo/;
}
while (1) {
    my $client = $server->accept or next;
    next if fork;
    while (<$client>) { my ($size) = /^(\d+)/; syswrite $client, "x" x $size . "\n" }
    exit;
}
"""
"""Replies to a TCP line with as many bytes as the line asks for, and to a datagram that starts with "echo"."""

_CONNECTIONS = r"""
use IO::Socket::IP;
my ($address, $port, $count, $size) = @ARGV;
for (1 .. $count) {
    unless (fork) {
        alarm 4;
        my $server = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port) or exit 1;
        syswrite $server, "1 " . "x" x $size . "\n";
        exit !sysread $server, my $reply, 4096;
    }
    select undef, undef, undef, 0.25;
    $failed ||= $? while waitpid(-1, 1) > 0;
}
$failed ||= $? while wait > 0;
exit !!$failed;
"""
"""Four short TCP connections a second. Fails unless each gets a reply within 4 seconds."""

_STREAM = r"""
use IO::Socket::IP;
my ($address, $port, $count, $up, $down, $timeout) = @ARGV;
alarm $timeout;
my $server = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port) or exit 1;
for (1 .. $count) {
    syswrite $server, "$down " . "x" x $up . "\n";
    <$server> or exit 1;
    select undef, undef, undef, 0.2;
}
"""
"""One TCP connection with up to five requests a second. Fails unless all are answered within the timeout."""

_RETRIED_UPLOAD = r"""
use IO::Socket::IP;
use Socket qw(IPPROTO_TCP TCP_USER_TIMEOUT);
my ($address, $port, $size, $seconds) = @ARGV;
alarm $seconds; $SIG{PIPE} = "IGNORE";
while (1) {
    select undef, undef, undef, 0.2;
    my $server = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port, Timeout => 4) or next;
    setsockopt $server, IPPROTO_TCP, TCP_USER_TIMEOUT, 4000 or die $!;
    select undef, undef, undef, 0.2 while syswrite $server, "1 " . "x" x $size . "\n" and <$server>;
}
"""
"""Like ``_STREAM``, but connects again when data is not acknowledged within 4 seconds."""

_DATAGRAMS = r"""
use IO::Socket::IP;
my ($address, $port, $count, $size, $word) = @ARGV;
my @open;
for (1 .. $count) {
    push @open, IO::Socket::IP->new(PeerHost => $address, PeerPort => $port, Proto => "udp") || exit 1;
    send $open[-1], pack("a12", $word) . "x" x $size, 0;
    select undef, undef, undef, 0.1;
    shift @open if @open > 50;
}
alarm 2;
sysread $_, my $reply, 65535 or exit 1 for @open;
"""
"""Ten datagrams a second, each from a port of its own. Fails unless the last 50 get a reply."""


@dataclass(frozen=True)
class Traffic:
    """The command that keeps sending some packets, and the one that exits with 0 if none of them is lost."""

    sends: str
    check: str


def perl(program: str, *arguments: object) -> str:
    """Return the command that runs a Perl program."""
    return shlex.join(["perl", "-e", program, *map(str, arguments)])


def server(protocol: str) -> str:
    """Return the command that starts a server on ``PORT``; it returns when the port is open."""
    return perl(_SERVER, protocol, PORT, f"/tmp/fault-{protocol}.pid")


def background(command: str, name: str) -> str:
    """Return the command that starts another in the background, until ``stop(name)``."""
    return f"setsid {command} >/dev/null 2>&1 & echo $! >/tmp/fault-{name}.pid"


def stop(name: str) -> str:
    """Return the command that ends the process group in /tmp/fault-NAME.pid; a server's name is its protocol."""
    return f"kill -s KILL -- -$(cat /tmp/fault-{name}.pid); rm /tmp/fault-{name}.pid"


def pings(address: str, size: int = 56) -> Traffic:
    """Return five pings a second."""
    ping = f"ping -nq -s {size}"
    return Traffic(
        f"{ping} -i 0.2 -w {SECONDS} {address}",
        f"{ping} -i 0.1 -c 25 -W 2 {address} | grep ' 0% packet loss'",
    )


def small_and_large_pings(address: str, size: int) -> Traffic:
    """Return pings of the default size and of ``size`` bytes, at the same time."""
    small, large = pings(address), pings(address, size)
    return Traffic(shlex.join(["sh", "-c", f"{small.sends} & exec {large.sends}"]), large.check)


def connections(address: str, port: int, size: int = 5, checked: int = 6) -> Traffic:
    """Return short TCP connections with one write of about ``size`` bytes; the check makes ``checked`` of them."""
    return Traffic(
        perl(_CONNECTIONS, address, port, SECONDS * 4, size), perl(_CONNECTIONS, address, port, checked, size)
    )


def stream(address: str, *, up: int = 1, down: int = 1) -> Traffic:
    """Return one TCP connection to ``server``, with requests of ``up`` and replies of ``down`` bytes."""
    return Traffic(
        perl(_STREAM, address, PORT, SECONDS * 5, up, down, SECONDS),
        perl(_STREAM, address, PORT, 5, up, down, 6),
    )


def retried_download(address: str, size: int) -> Traffic:
    """Return a ``stream`` with replies of ``size`` bytes, which connects again every 8 seconds.

    A connection that stalls for longer is silent between its retransmissions, so a capture might see no packet.
    """
    download = perl(_STREAM, address, PORT, SECONDS * 5, 1, size, 8)
    sends = shlex.join(["sh", "-c", f"for attempt in $(seq {SECONDS // 8}); do {download}; done"])
    return Traffic(sends, stream(address, down=size).check)


def lossless_upload(address: str, size: int) -> Traffic:
    """Return a ``stream`` with requests of ``size`` bytes. Its check also fails if TCP retransmits."""
    upload = stream(address, up=size)
    count = "$(nstat -asz TcpRetransSegs | awk '/Tcp/{print $2}')"
    return Traffic(upload.sends, f"before={count}; {upload.check}; [ $before = {count} ]")


def retried_upload(address: str, size: int) -> Traffic:
    """Return a ``lossless_upload`` that keeps sending under random loss, where TCP's backoff can silence a stream."""
    return Traffic(perl(_RETRIED_UPLOAD, address, PORT, size, SECONDS), lossless_upload(address, size).check)


def datagrams(address: str, port: int = PORT, size: int = 40, *, replies: bool = True) -> Traffic:
    """Return UDP datagrams of about ``size`` bytes. Those of the check always ask for a reply."""
    return Traffic(
        perl(_DATAGRAMS, address, port, SECONDS * 10, size, "echo" if replies else "log"),
        perl(_DATAGRAMS, address, port, 30, size, "echo"),
    )
