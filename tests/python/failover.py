"""Kills the client's node during an upload, a download and a held lock. It needs three nodes."""

import io
import os
import signal

import shoal
from common import MIB, WORK, Case


class KillingSource(io.BytesIO):
    killed = rewound = False

    def read(self, size):
        if self.tell() >= 8 * MIB and not self.killed:
            self.killed = True
            os.kill(int((WORK / "3.pid").read_text()), signal.SIGKILL)
        self.rewound |= self.killed and self.tell() == 3
        return super().read(size)


class Failover(Case):
    def test_node_is_killed(self):
        content = os.urandom(24 * MIB)
        client = self.enterContext(shoal.connect(WORK / "3", WORK / "1", retry=120))
        client.put(self.file, content)
        source = KillingSource(content[::-1])
        source.seek(3)
        writers = [client.open(f"failover/{n}", "wb") for n in range(16)]  # more than the library keeps in memory
        for writer in writers:
            writer.write(content[:2_500_000])
        with client.lock(self.name, ttl=60), client.open(self.file, "rb") as file:
            start = file.read(10)
            client.upload(source, "failover/uploaded")
            self.assertTrue(start + file.read() == content)
        for writer in writers:
            writer.write(content[2_500_000:3_500_000])
            writer.close()
            self.assertTrue(client.get(writer.name) == content[:3_500_000])
        self.assertTrue(source.rewound)
        self.assertTrue(client.get("failover/uploaded") == content[::-1][3:])
