"""odd_router.py KIND: a home router at 192.168.1.1 that does what miniupnpd cannot be made to do.

It forwards nothing, and prints a line for each change of its mappings. The kinds:

  permanent  UPnP, with only permanent mappings
  manual     UPnP, with a forward of port 7440 that its owner has entered
  private    all protocols, with the address that a carrier's NAT has given it
  refusing   all protocols, but it permits no mapping
  full       UPnP, without a free port
  silent     receives everything, and sends nothing
  slow       responds to a search, and then sends one byte a second
  endless    responds to a search, and then sends as fast as it can
  nonsense   responds with random bytes, some of them after a correct beginning
"""

import contextlib
import random
import re
import socket
import socketserver
import struct
import sys
import threading
import time
from collections.abc import Callable

KIND = sys.argv[1]
HOST = "192.168.1.1"
OUTER = "100.64.0.2" if KIND == "private" else "203.0.113.7"
SERVICE = "urn:schemas-upnp-org:service:WANIPConnection:1"
DESCRIPTION = f"""<root><device><serviceList>
<service><serviceType>urn:schemas-upnp-org:service:WANCommonInterfaceConfig:1</serviceType></service>
<service><serviceType>{SERVICE}</serviceType><controlURL>/control</controlURL></service>
</serviceList></device></root>"""
FOUND = f"HTTP/1.1 200 OK\r\nST: {SERVICE}\r\nLOCATION: http://{HOST}:5000/root.xml\r\n\r\n".encode()

entries: dict[str, dict[str, str]] = {}
if KIND == "manual":
    entries["7440"] = {"NewInternalClient": "192.168.1.2", "NewInternalPort": "7440", "NewPortMappingDescription": "box"}


def noise(beginning: bytes) -> bytes:
    return beginning[: random.randrange(len(beginning) + 1)] + random.randbytes(random.randrange(2000))


def respond_to_search(_request: bytes) -> list[bytes]:
    return [noise(FOUND), FOUND] if KIND == "nonsense" else [FOUND]


def respond_to_datagram(request: bytes) -> list[bytes]:
    if KIND == "nonsense":
        return [noise(bytes([request[0], request[1] | 128]))]
    if KIND not in ("private", "refusing"):
        return []
    result = 2 if KIND == "refusing" else 0
    if request[:2] == b"\0\0":
        return [struct.pack("!BBHI", 0, 128, 0, 1) + socket.inet_aton(OUTER)]
    if result == 0:
        print("delete" if request[4:8] == bytes(4) else "add", "NAT-PMP" if request[0] == 0 else "PCP", flush=True)
    if request[0] == 0:
        return [struct.pack("!BBHI", 0, 130, result, 1) + request[4:12]]
    return [bytes([2, 129, 0, result]) + request[4:8] + bytes(16) + request[24:56] + socket.inet_aton(OUTER)]


def control(action: str, fields: dict[str, str]) -> dict[str, str]:
    port = fields.get("NewExternalPort", "")
    if action == "GetSpecificPortMappingEntry":
        return entries.get(port, {"errorCode": "714"})
    if action == "AddPortMapping":
        if KIND == "refusing":
            return {"errorCode": "606"}
        if KIND == "full":
            return {"errorCode": "728"}
        if KIND == "permanent" and fields["NewLeaseDuration"] != "0":
            return {"errorCode": "725"}
        entries[port] = fields
        print("add", port, fields["NewLeaseDuration"], flush=True)
    if action == "DeletePortMapping":
        del entries[port]
        print("delete", port, flush=True)
    return {"NewConnectionStatus": "Connected", "NewExternalIPAddress": OUTER}


class Web(socketserver.StreamRequestHandler):
    def read_request(self) -> str:
        head = b"".join(iter(lambda: self.rfile.readline().strip(), b""))
        length = re.search(rb"Content-Length: *(\d+)", head)
        return self.rfile.read(int(length[1])).decode() if length else ""

    def respond(self, request: str) -> None:
        body = DESCRIPTION.encode()
        action = re.search(r"<u:(\w+)", request)
        if action:
            fields = control(action[1], dict(re.findall(r"<(New\w+)>([^<]*)<", request)))
            body = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items()).encode()
        if action and KIND == "nonsense":
            body = noise(b"<NewExternalIPAddress>")
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def send_without_end(self) -> None:
        print("sending", flush=True)
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        while KIND == "slow":
            self.wfile.write(b" ")
            time.sleep(1)
        for mebibytes in range(1, 513):
            self.wfile.write(bytes(1 << 20))
            if mebibytes % 256 == 0:
                print("sent too much", flush=True)

    def handle(self) -> None:
        request = self.read_request()
        with contextlib.suppress(ConnectionError):
            if KIND in ("slow", "endless"):
                self.send_without_end()
            else:
                self.respond(request)


def serve(udp: socket.socket, respond: Callable[[bytes], list[bytes]]) -> None:
    while True:
        request, client = udp.recvfrom(2000)
        for response in [] if KIND == "silent" else respond(request):
            udp.sendto(response, client)


def main() -> None:
    search, datagrams = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
    search.bind(("", 1900))
    group = socket.inet_aton("239.255.255.250") + socket.inet_aton(HOST)
    search.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group)
    web = socketserver.ThreadingTCPServer((HOST, 5000), Web)
    datagrams.bind((HOST, 5351))
    threading.Thread(target=serve, args=(search, respond_to_search), daemon=True).start()
    threading.Thread(target=serve, args=(datagrams, respond_to_datagram), daemon=True).start()
    web.serve_forever()


main()
