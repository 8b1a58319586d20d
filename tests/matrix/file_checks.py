"""Cells that write, read, list, copy, move and remove files."""

import functools
import itertools
import json
import random

from clients import S3, Command, Mount, Multipart, clients_for, folder_of
from kinds import KINDS, kinds_named
from outcomes import may_refuse
from samples import MEDIUM, compare, owners, random_file, random_size, store_sample


def client_on(bed, kind, client):
    return client(bed.machines[kind.keys])


def exists(bed, name):
    return bed.admin.library.exists(name)


def verify_rules(bed, kind, name):
    """A new file follows the rules of its bucket, whichever client has made it."""
    if kind.name == "locked":
        assert (
            json.loads(bed.admin.run("stat", "--json", name)).get("retention")
            == "governance"
        ), "it has no lock"
    if kind.name == "feed":
        bed.await_event(name)
    if kind.sse == "required":
        assert S3(bed.admin).encryption(name), "it is stored as plain text"


def verify_default_encryption(bed, kind, name):
    if kind.sse == "default":
        assert S3(bed.admin).encryption(name), "it is stored as plain text"


def write(bed, kind, writer):
    name, client, file = (
        kind.new_name(bed),
        client_on(bed, kind, writer),
        random_file(writer),
    )
    with may_refuse(kind.causes(client, "write"), lambda: bed.versions(name)):
        client.write(name, file)
    verify_default_encryption(bed, kind, name)
    verify_rules(bed, kind, name)
    compare(owners(kind)[0](bed.admin).read(name), file)


def replace(bed, kind, writer):
    old, client, file = (
        store_sample(bed, kind),
        client_on(bed, kind, writer),
        random_file(writer),
    )
    version = bed.admin.library.stat(old.name).version
    with may_refuse(kind.causes(client, "replace"), lambda: bed.versions(old.name)):
        client.write(old.name, file)
    compare(old.owner.read(old.name), file)
    if kind.sse:
        assert S3(bed.admin).encryption(
            old.name
        ), "plain text has replaced an encrypted object"
    if kind.has_versioning:
        compare({"content": bed.admin.library.get(old.name, version=version)}, old.file)


@functools.cache
def written(bed, kind, writer, size):
    return store_sample(bed, kind, size=size, owner=writer)


def read(bed, kind, writer, reader):
    sample = written(bed, kind, writer, random_size())
    with may_refuse(kind.causes(reader, "read")):
        compare(client_on(bed, kind, reader).read(sample.name), sample.file)


def read_range(bed, kind, reader):
    sample = store_sample(bed, kind, size=MEDIUM)
    start, end = random.randrange(1, 60_000), random.randrange(70_000, MEDIUM)
    with may_refuse(kind.causes(reader, "read")):
        content = client_on(bed, kind, reader).read_range(sample.name, start, end)
    compare({"content": content}, {"content": sample.file["content"][start:end]})


def listing(bed, kind, reader):
    sample = store_sample(bed, kind)
    with may_refuse(kind.causes(reader, "list")):
        sizes = client_on(bed, kind, reader).list(folder_of(sample.name))
    assert list(sizes) == [sample.name], f"it lists {list(sizes)}"
    if not kind.causes(reader, "read"):
        assert sizes[sample.name] == len(
            sample.file["content"]
        ), "the listed size is not that of the content"


def append(bed, kind, writer, owner):
    sample = store_sample(bed, kind, owner=owner)
    with may_refuse(kind.causes(writer, "append"), lambda: bed.versions(sample.name)):
        client_on(bed, kind, writer).append(sample.name, b"more")
    # 'shoal compose' makes a new file, with the attributes that its options give.
    dropped = sample.file if issubclass(writer, Command) else ["mtime"]
    kept = {name: value for name, value in sample.file.items() if name not in dropped}
    compare(
        sample.owner.read(sample.name),
        kept | {"content": sample.file["content"] + b"more"},
    )


def remove(bed, kind, client):
    sample = store_sample(bed, kind)
    with may_refuse(kind.causes(client, "remove"), lambda: bed.versions(sample.name)):
        client_on(bed, kind, client).remove(sample.name)
    assert not exists(bed, sample.name), "the file is still there"
    if kind.has_versioning:
        bed.admin.library.undo(sample.name)
        sample.verify()


def undo(bed, kind, client):
    sample = store_sample(bed, kind)
    bed.admin.library.remove(sample.name)
    causes = ["version"] if kind.name == "no-undo" else kind.causes(client, "undo")
    with may_refuse(causes, lambda: exists(bed, sample.name)):
        client_on(bed, kind, client).undo(sample.name)
    sample.verify()


def verify_transfer(bed, sample, target, operation, client):
    if operation == "move":
        assert not exists(bed, sample.name), "the source is still there"
    else:
        assert exists(bed, sample.name), "the source is gone"
    # UploadPartCopy copies only content.
    compare(
        sample.owner.read(target),
        {"content": sample.file["content"]} if client is Multipart else sample.file,
    )


def within(bed, kind, operation, client, owner):
    sample = store_sample(bed, kind, owner=owner)
    target = sample.name.replace("/file", "-new/file")
    with may_refuse(
        kind.causes(client, operation), lambda: bed.versions(sample.name, target)
    ):
        getattr(client_on(bed, kind, client), operation)(sample.name, target)
    verify_transfer(bed, sample, target, operation, client)
    verify_rules(bed, kind, target)
    assert not kind.sse or S3(bed.admin).encryption(
        target
    ), "it is stored as plain text"


def between(bed, kind, target_kind, operation, client):
    sample, target = store_sample(bed, kind), target_kind.new_name(bed, "second")
    copier = client_on(
        bed, kind if target_kind.keys == "right" else target_kind, client
    )
    causes = kind.causes(client, "export") + target_kind.causes(client, "import")
    with may_refuse(causes, lambda: bed.versions(sample.name, target)):
        getattr(copier, operation)(sample.name, target)
    verify_default_encryption(bed, target_kind, target)
    verify_rules(bed, target_kind, target)
    if target_kind.sse:
        sample.owner = S3(bed.admin)
    verify_transfer(bed, sample, target, operation, client)


def kind_pairs():
    """Each kind with an ordinary bucket, and all pairs of the kinds that store files in their own way."""
    special = kinds_named(
        "locked", "coded", "fs", "encrypted", "sse-default", "sse-required", "sse-c"
    )
    pairs = itertools.product(KINDS, KINDS)
    return [
        (a, b)
        for a, b in pairs
        if "created" in (a.name, b.name) or (a in special and b in special)
    ]


def cells():
    simple = {
        write: "write",
        replace: "write",
        read_range: "read_range",
        listing: "list",
    }
    simple |= {remove: "remove", undo: "undo"}
    for check, operation in simple.items():
        yield from itertools.product([check], KINDS, clients_for(operation))
    for kind in KINDS:
        yield from itertools.product(
            [append], [kind], clients_for("append"), owners(kind)
        )
        able = [
            client
            for client in clients_for("write")
            if not kind.causes(client, "write")
        ]
        yield from itertools.product(
            [read],
            [kind],
            able if kind.keys == "right" else owners(kind),
            clients_for("read"),
        )
    for operation in "copy", "move":
        for kind in KINDS:
            yield from itertools.product(
                [within], [kind], [operation], clients_for(operation), owners(kind)
            )
        for pair, client in itertools.product(kind_pairs(), clients_for(operation)):
            if client is not Mount:
                yield between, *pair, operation, client
