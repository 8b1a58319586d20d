"""Random files, and the comparison of a stored file with the one that was written."""

import dataclasses
import random

from clients import S3, Command

# A file that is stored with its name, one that can be coded, and one with two chunks.
SMALL, MEDIUM, LARGE = 900, 140_000, 1_100_000


def random_size():
    return random.choices([SMALL, MEDIUM, LARGE], weights=[15, 10, 1])[0]


def random_file(client, size=None):
    """A file with the attributes that the client stores. Its content is text, which compresses to about half."""
    size = min(size or random_size(), client.size_max or LARGE)
    attributes = {
        "colour": random.randbytes(4).hex(),
        "type": f"text/x-{random.randbytes(4).hex()}",
        "header": f"text/x-{random.randbytes(4).hex()}",
        "tag": random.randbytes(4).hex(),
        "mode": random.choice([0o600, 0o640, 0o750]),
        "mtime": random.randrange(10**9, 15 * 10**8),
    }
    return {"content": random.randbytes(size // 2).hex().encode()} | {
        name: attributes[name] for name in client.stores
    }


def compare(found, written):
    is_equal = found["content"] == written["content"]
    assert (
        is_equal
    ), f"other content: {len(found['content'])} bytes for {len(written['content'])}"
    for name in sorted(found.keys() & written.keys()):
        assert (
            found[name] == written[name]
        ), f"the {name} is {found[name]}, not {written[name]}"


def owners(kind):
    """The clients that can write and read every file of this kind. Together they cover all attributes."""
    if kind.sse:
        return [S3]
    if kind.is_encrypted or kind.name == "implicit":
        return [Command]
    return [Command, S3]


@dataclasses.dataclass
class Sample:
    """A file that an owner has stored."""

    owner: object
    name: str
    file: dict

    def verify(self, name=None):
        compare(self.owner.read(name or self.name), self.file)


def store_sample(bed, kind, name=None, size=None, owner=None):
    owner = (owner or random.choice(owners(kind)))(bed.admin)
    sample = Sample(owner, name or kind.new_name(bed), random_file(owner, size))
    owner.write(sample.name, sample.file)
    return sample
