"""The fixed script of ``trace --probe``. It runs with the Python of Kube-OVN's image.

Its arguments are PROTOCOL ADDRESS PORT COUNT NAME. It starts COUNT attempts, 40 ms apart, and gives each 3
seconds. An attempt is a TCP handshake, or up to three pings, DNS queries for NAME or empty UDP datagrams.
For each attempt, it prints ``RESULT MILLISECONDS LOCAL_PORT [REPLY]``. RESULT is "ok", the
name of an errno, or "local" if a socket in the same namespace accepted the first connection. REPLY is that to a DNS
query, in hex. ETIME means that the FIN after a handshake is not acknowledged by the fourth second: the socket stays
in FIN-WAIT-1, LAST-ACK or CLOSING.
"""

import json

_SCRIPT = """
import errno, os, socket as s, struct, sys, threading, time
kind, address, port, count, name = sys.argv[1:]
v6 = ":" in address
family = s.AF_INET6 if v6 else s.AF_INET
first_port = 61000 + int.from_bytes(os.urandom(2), "big") % 4400
def request(number):
 if kind == "icmp":
  return struct.pack("!4H", 32768 if v6 else 2048, 63487 - 2 * number, number, number)
 if kind == "udp":
  return b""
 labels = b"".join(bytes([len(label)]) + label for label in name.encode().split(b"."))
 return struct.pack("!3H6x", number, 256, 1) + labels + struct.pack("!x2H", 28 if kind == "aaaa" else 1, 1)
def exchange(sock, sent):
 for _ in range(3):
  sock.send(sent)
  end = time.monotonic() + 1
  while time.monotonic() < end:
   try:
    reply = sock.recv(1500)
   except s.timeout:
    continue
   if kind != "icmp" or (reply[-8] in (0, 129) and reply[-4:] == sent[4:]):
    return reply.hex() if kind in ("a", "aaaa") else ""
 raise s.timeout
def is_local(own):
 peer = ("%08X:%04X" % (*struct.unpack("I", s.inet_pton(family, own[0])[-4:]), own[1]))
 files = filter(os.path.exists, ("/proc/net/tcp", "/proc/net/tcp6"))
 return any(row.split()[2].endswith(peer) for file in files for row in open(file))
def is_stalled(sock, end):
 try:
  sock.shutdown(s.SHUT_WR)
 except OSError:
  return False
 while sock.getsockopt(6, s.TCP_INFO, 1)[0] in (4, 9, 11):
  if time.monotonic() > end:
   return True
  time.sleep(0.01)
def attempt(index, sock):
 start, result, reply = time.monotonic(), "ok", ""
 try:
  if kind != "icmp":
   sock.bind(("", first_port + index))
 except OSError:
  pass
 sock.settimeout(3 if kind == "tcp" else 0.1)
 try:
  sock.connect((address, int(port)))
  if kind != "tcp":
   reply = exchange(sock, request(os.getpid() % 300 * 100 + index))
 except OSError as error:
  result = errno.errorcode[error.errno or errno.ETIMEDOUT]
 elapsed, own = time.monotonic() - start, sock.getsockname()
 if (kind, result, index) == ("tcp", "ok", 0) and is_local(own):
  result = "local"
 if (kind, result) == ("tcp", "ok") and is_stalled(sock, start + 4):
  result = "ETIME"
 sock.close()
 os.write(1, f"{result} {elapsed * 1000:.1f} {own[1]} {reply}\\n".encode())
types = {"tcp": (s.SOCK_STREAM,), "icmp": (s.SOCK_RAW, 58 if v6 else 1)}
for index in range(int(count)):
 threading.Thread(target=attempt, args=(index, s.socket(family, *types.get(kind, (s.SOCK_DGRAM,))))).start()
 time.sleep(0.04)
"""

PROGRAM = ("python3", "-ISc", f"exec({json.dumps(_SCRIPT)})")  # no argument may contain a line break
FIRST_SOURCE_PORT = 61000  # of a probe; by default, Linux gives applications only lower ones
MAX_COUNT = 99
HOST_NAME = r"[a-z0-9][a-z0-9._-]{0,252}"
_ADDRESS = r"[0-9]{1,3}(\.[0-9]{1,3}){3}|[0-9a-f]{0,4}:[0-9a-f:]{1,38}"
ARGUMENTS = ("tcp|udp|icmp|a|aaaa", _ADDRESS, "[0-9]{1,5}", "[1-9][0-9]?", HOST_NAME)
