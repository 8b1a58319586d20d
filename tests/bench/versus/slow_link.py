"""slow_link.py PORT TARGET_PORT TRIP_MS RATE_FILE: a proxy on loopback with a delay, and the rate in kbit/s that the file
has when a connection begins (0: no limit). Uploads share one unlimited queue, as in a modem with a large buffer.
Downloads take turns, as TCP's connections do. It prints the size of each block that it passes to a client."""

import asyncio
import contextlib
import sys
import time
from dataclasses import dataclass
from pathlib import Path

PORT, TARGET_PORT, TRIP_MS = map(int, sys.argv[1:4])


@dataclass
class Direction:
    free_at: float = 0


UP, DOWN = Direction(), Direction()


async def deliver(queue: asyncio.Queue[tuple[float, bytes]], sink: asyncio.StreamWriter) -> None:
    with contextlib.closing(sink):
        while True:
            due, block = await queue.get()
            await asyncio.sleep(due - time.monotonic())
            if not block:
                return
            sink.write(block)


async def carry(source: asyncio.StreamReader, sink: asyncio.StreamWriter, link: Direction) -> None:
    rate = int(Path(sys.argv[4]).read_text()) * 125
    queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
    delivery = asyncio.create_task(deliver(queue, sink))
    with contextlib.suppress(ConnectionError):
        while block := await source.read(4096 if rate else 1 << 20):
            link.free_at = max(link.free_at, time.monotonic()) + (len(block) / rate if rate else 0)
            queue.put_nowait((link.free_at + TRIP_MS / 2000, block))
            if link is DOWN:
                print(len(block), flush=True)
                await asyncio.sleep(link.free_at - time.monotonic() - TRIP_MS / 1000)
    queue.put_nowait((0, b""))
    await delivery


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    node_reader, node_writer = await asyncio.open_connection("127.0.0.1", TARGET_PORT)
    await asyncio.gather(carry(reader, node_writer, UP), carry(node_reader, writer, DOWN))


async def main() -> None:
    server = await asyncio.start_server(serve, "127.0.0.1", PORT)
    print("ready", flush=True)
    await server.serve_forever()


asyncio.run(main())
