"""A name server for tests: name_server.py ADDRESS MODE [SRV_PORT...]

MODE is "silent" (it never responds), "stalled" (it truncates every UDP response, and never responds over TCP) or "good".
A good server resolves every name to 127.0.0.1, and has one SRV record per port for _shoal._tcp.swarm.test. It prints
"listening", and then the transport and the EDNS0 support of each SRV query.
"""

import select
import socket
import struct
import sys

A, SRV, NXDOMAIN, TRUNCATED = 1, 33, 3, 0x200
address, mode, ports = sys.argv[1], sys.argv[2], [int(port) for port in sys.argv[3:]]


def encode_name(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def respond(query, transport):
    end = query.index(b"\0", 12) + 5
    name, (kind,) = query[12 : end - 4].lower(), struct.unpack_from("!H", query, end - 4)
    edns = query[11] > 0
    limit = 65535 if transport == "tcp" else struct.unpack_from("!H", query, end + 3)[0] if edns else 512
    flags, values = 0x8580, [socket.inet_aton("127.0.0.1")] if kind == A else []
    if kind == SRV:
        print(transport, "edns" if edns else "plain", flush=True)
        if name == encode_name("_shoal._tcp.swarm.test"):
            values = [struct.pack("!HHH", 0, 0, port) + encode_name(f"node-{port}.swarm.test") for port in ports]
        else:
            flags |= NXDOMAIN
    records = [struct.pack("!HHHIH", 0xC00C, kind, 1, 0, len(value)) + value for value in values]
    if mode == "stalled" or end + sum(map(len, records)) > limit:
        flags, records = flags | TRUNCATED, []
    return query[:2] + struct.pack("!HHHHH", flags, 1, len(records), 0, 0) + query[12:end] + b"".join(records)


udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind((address, 53))
tcp = socket.create_server((address, 53))
print("listening", flush=True)
while True:
    for ready in select.select([udp, tcp] if mode == "good" else [udp], [], [])[0]:
        if ready is udp:
            query, client = udp.recvfrom(4096)
            if mode != "silent":
                udp.sendto(respond(query, "udp"), client)
            continue
        with tcp.accept()[0] as connection:
            size = int.from_bytes(connection.recv(2, socket.MSG_WAITALL), "big")
            if size:
                response = respond(connection.recv(size, socket.MSG_WAITALL), "tcp")
                connection.sendall(struct.pack("!H", len(response)) + response)
