"""dropping_link.py PORT TARGET_PORT BYTES: a proxy on loopback that breaks a connection once its client has sent BYTES.
After each connection it prints the bytes that it has forwarded from all clients."""

import asyncio
import contextlib
import sys

PORT, TARGET_PORT, LIMIT = map(int, sys.argv[1:])
forwarded: list[int] = []


async def carry(source: asyncio.StreamReader, sink: asyncio.StreamWriter, limit: int) -> int:
    size = 0
    with contextlib.closing(sink), contextlib.suppress(ConnectionError):
        while block := await source.read(min(65536, limit - size)):
            size += len(block)
            sink.write(block)
            await sink.drain()
    return size


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    node_reader, node_writer = await asyncio.open_connection("127.0.0.1", TARGET_PORT)
    sent, _ = await asyncio.gather(carry(reader, node_writer, LIMIT), carry(node_reader, writer, sys.maxsize))
    forwarded.append(sent)
    print(len(forwarded), sum(forwarded), flush=True)


async def main() -> None:
    server = await asyncio.start_server(serve, "127.0.0.1", PORT)
    print("ready", flush=True)
    await server.serve_forever()


asyncio.run(main())
