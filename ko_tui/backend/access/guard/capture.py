"""The fixed script that captures packets in an image without tcpdump, such as that of Kube-OVN 1.17.

It calls libpcap, which that image has for arping; see pcap(3PCAP). It needs root only to open the interface.
Its arguments are INTERFACE SNAPLEN COUNT DIRECTION FILTER, where a COUNT of 0 means no limit. Like ``tcpdump -U -w -``,
it writes the header once the filter is set, and reports the missed packets when it ends.
"""

import json

# In immediate mode each packet takes a slot of the snapshot length, so large ones leave room for too few.
MAX_IMMEDIATE_SNAPLEN = 2048
_SCRIPT = f"""
import ctypes as c, os, select, signal, sys
device, snaplen, count, direction, expression = sys.argv[1:]
lib = c.CDLL("libpcap.so.0.8")
lib.pcap_create.restype = lib.pcap_dump_open.restype = c.c_void_p
lib.pcap_geterr.restype = c.c_char_p
error, program, stats = c.create_string_buffer(256), (c.c_void_p * 2)(), (c.c_uint * 3)()
handle = c.c_void_p(lib.pcap_create(device.encode(), error) or sys.exit(error.value.decode()))
def call(name, *arguments):
 result = getattr(lib, "pcap_" + name)(handle, *arguments)
 if result < 0:
  sys.exit(device + ": " + lib.pcap_geterr(handle).decode())
 return result
call("set_snaplen", int(snaplen))
call("set_promisc", 1)
call("set_timeout", 50)
call("set_immediate_mode", 0 < int(snaplen) <= {MAX_IMMEDIATE_SNAPLEN})
call("activate")
os.setuid(65534)
if device == "any":
 call("set_datalink", 276)
call("setdirection", ("inout", "in", "out").index(direction))
call("compile", program, expression.encode(), 1, -1)
call("setfilter", program)
call("setnonblock", 1, error)
stopped, seen, limit = [], 0, int(count)
signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
output = c.c_void_p(lib.pcap_dump_open(handle, b"-"))
while not lib.pcap_dump_flush(output) and not stopped and (seen < limit or not limit):
 select.select([call("get_selectable_fd")], [], [], 0.1)
 seen += call("dispatch", limit - seen if limit else 10000, lib.pcap_dump, output)
call("stats", stats)
print(stats[1], "packets dropped by kernel", file=sys.stderr)
"""

PROGRAM = ("python3", "-ISc", f"exec({json.dumps(_SCRIPT)})")  # no argument may contain a line break
FILTER = r"[ A-Za-z0-9_.:/\[\]()!=<>&|+*%^~-]+"
