"""Cells with conditions, fences and quotas: a change is applied if they hold, and changes nothing if they fail."""

import functools
import itertools

from clients import Mount, bucket_of, clients_for, reporting
from file_checks import exists
from harness import wait_for
from kinds import KINDS_WITH_KEYS, LAYOUT, kinds_named, name_in
from outcomes import failure_of, may_refuse, must_refuse
from samples import SMALL, compare, owners, random_file, store_sample
from testbed import unique_name

CONDITION = "status 4|exists|condition"
FENCE = "fenc|guard"
QUOTA = "quota"
(ORDINARY,) = kinds_named("created")
# "copy-in" and "move-in" take their source from an ordinary bucket.
CHANGES = "write", "remove", "copy", "move", "copy-in", "move-in"


class Change:
    """A change of the file `name` by a client, ready to be applied."""

    def __init__(self, bed, kind, change, client, name):
        self.bed, self.kind, self.client, self.name = bed, kind, client(bed.admin), name
        self.operation = change.removesuffix("-in")
        self.names, self.causes = [name], kind.causes(client, change)
        if change == "write":
            self.file = random_file(client)
            self.causes = kind.causes(client, "replace")
        elif change.endswith("-in"):
            self.take_source(store_sample(bed, ORDINARY))
            self.causes = kind.causes(client, "import")
        elif change != "remove":
            self.take_source(store_sample(bed, kind, name_in(bucket_of(name))))

    def take_source(self, sample):
        self.file = {"content": sample.file["content"]}
        self.names = [sample.name, self.name]

    def observe(self):
        return self.bed.versions(*self.names)

    def apply(self, **conditions):
        arguments = [self.name, self.file] if self.operation == "write" else self.names
        getattr(self.client, self.operation)(*arguments, **conditions)

    def must_succeed(self, **conditions):
        with may_refuse(self.causes, self.observe):
            self.apply(**conditions)
        if self.operation in ("remove", "move"):
            assert not exists(self.bed, self.names[0]), "the file is still there"
        if self.operation != "remove":
            compare(owners(self.kind)[0](self.bed.admin).read(self.name), self.file)

    def must_fail(self, cause, **conditions):
        with must_refuse([cause, *self.causes], self.observe):
            self.apply(**conditions)


def stored_name(bed, kind):
    return store_sample(bed, kind, size=SMALL).name


def version_for(bed, kind, client, name):
    with may_refuse(kind.causes(client, "list")):
        return client(bed.admin).version(name)


def take_fence(bed, lock, *guards):
    with reporting(), bed.admin.library.lock(lock, guards=guards) as held:
        return held.fence


def guard(bed, kind, lock, name):
    with may_refuse([LAYOUT] if kind.is_fs else []):
        take_fence(bed, lock, name)


def absent(bed, kind, change, client):
    Change(bed, kind, change, client, kind.new_name(bed)).must_succeed(if_absent=True)


def not_absent(bed, kind, change, client):
    Change(bed, kind, change, client, stored_name(bed, kind)).must_fail(
        CONDITION, if_absent=True
    )


def same_version(bed, kind, change, client):
    name = stored_name(bed, kind)
    Change(bed, kind, change, client, name).must_succeed(
        if_version=version_for(bed, kind, client, name)
    )


def other_version(bed, kind, change, client):
    name = stored_name(bed, kind)
    version = version_for(bed, kind, client, name)
    store_sample(bed, kind, name, SMALL)
    Change(bed, kind, change, client, name).must_fail(CONDITION, if_version=version)


def valid_fence(bed, kind, change, client):
    name = stored_name(bed, kind)
    fenced = Change(bed, kind, change, client, name)
    if kind.is_fs:
        fenced.causes.append(LAYOUT)
    fenced.must_succeed(fence=take_fence(bed, unique_name()))
    assert failure_of(
        store_sample, bed, kind, name, SMALL
    ), "the fence does not guard the file"


def stale_fence(bed, kind, change, client):
    name, lock = stored_name(bed, kind), unique_name()
    stale = take_fence(bed, lock)
    guard(bed, kind, lock, name)
    Change(bed, kind, change, client, name).must_fail(FENCE, fence=stale)


def no_fence(bed, kind, change, client):
    name = stored_name(bed, kind)
    guard(bed, kind, unique_name(), name)
    Change(bed, kind, change, client, name).must_fail(FENCE)


def guarded_source(bed, kind, change, client):
    move = Change(bed, kind, change, client, stored_name(bed, kind))
    guard(bed, kind if change == "move" else ORDINARY, unique_name(), move.names[0])
    move.must_fail(FENCE)


@functools.cache
def full_bucket(bed, kind):
    bucket = kind.create(bed)
    bed.admin.run("bucket", "set", bucket, "files=2")
    wait_for(
        "the quota is reached",
        lambda: failure_of(store_sample, bed, kind, name_in(bucket), SMALL),
    )
    return bucket


def over_quota(bed, kind, change, client):
    Change(bed, kind, change, client, name_in(full_bucket(bed, kind))).must_fail(QUOTA)


def cells():
    for check, condition, changes in [
        (absent, "if_absent", CHANGES),
        (not_absent, "if_absent", CHANGES),
        (same_version, "if_version", CHANGES),
        (other_version, "if_version", CHANGES),
        (valid_fence, "fence", CHANGES),
        (stale_fence, "fence", CHANGES),
        (no_fence, "", CHANGES),
        (guarded_source, "", ["move", "move-in"]),
        (over_quota, "", ["write", "copy-in", "move-in"]),
    ]:
        for kind, change in itertools.product(KINDS_WITH_KEYS, changes):
            for client in clients_for(change.removesuffix("-in"), condition):
                if client is not Mount or change != "move-in":
                    yield check, kind, change, client
