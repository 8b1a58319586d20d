"""Lists the rows of a stopped node's LMDB environment as TABLE:KEY, or flips a bit in the checksum of one."""

import subprocess
import sys


def rows(directory):
    dump = subprocess.run(["mdb_dump", "-a", directory], check=True, capture_output=True, text=True).stdout
    for section in dump.split("DATA=END\n")[:-1]:
        header, data = section.split("HEADER=END\n")
        table = header.split("database=")[1].split()[0]
        lines = [line.strip() for line in data.splitlines()]
        for key, value in zip(lines[::2], lines[1::2], strict=True):
            yield f"{table}:{key}", bytes.fromhex(value)


def corrupt(directory, row):
    stored = dict(rows(directory))[row]
    with open(f"{directory}/data.mdb", "r+b") as file:
        content = file.read()
        assert stored in content
        file.seek(0)
        file.write(content.replace(stored, stored[:-1] + bytes([stored[-1] ^ 1])))


if len(sys.argv) > 2:
    corrupt(sys.argv[1], sys.argv[2])
else:
    print("\n".join(name for name, _ in rows(sys.argv[1])))
