"""Cells that cause an error, follow the remedy that it prints, and then succeed."""

import itertools

from clients import Command, Python, Recursive, Remote, Transaction, bucket_of
from condition_checks import ORDINARY, Change, guard, stored_name
from harness import wait_for
from kinds import KINDS_WITH_KEYS, kinds_named, name_in
from outcomes import failure_of
from samples import SMALL, compare, random_file, store_sample
from testbed import unique_name


def expect_remedy(remedy, call, *args):
    message = failure_of(call, *args)
    assert message, "it was accepted"
    assert remedy in message, f"the remedy is not {remedy}: {message}"


def remedy_bucket_key(bed, kind, change, client):
    bucket, machine = kind.create(bed), bed.machines[kind.keys]
    attempt = Change(
        bed, kind, change, client, store_sample(bed, kind, name_in(bucket)).name
    )
    attempt.client, attempt.causes = client(machine), []
    if kind.keys == "wrong":
        expect_remedy(f"'shoal bucket key forget {bucket}'", attempt.apply)
        machine.run("bucket", "key", "forget", bucket)
    expect_remedy("'shoal bucket key import", attempt.apply)
    machine.run(
        "bucket",
        "key",
        "import",
        bucket,
        stdin=bed.admin.run("bucket", "key", "export", bucket),
    )
    attempt.must_succeed()


def remedy_sse_key(bed, kind, client):
    sample, keyless, file = (
        store_sample(bed, kind),
        client(bed.machines["none"]),
        random_file(client),
    )
    expect_remedy("SHOAL_S3_SSE_KEYS_FILE", keyless.read, sample.name)
    expect_remedy("SHOAL_S3_SSE_KEYS_FILE", keyless.write, sample.name, file)
    compare(client(bed.admin).read(sample.name), sample.file)
    client(bed.admin).write(sample.name, file)
    compare(sample.owner.read(sample.name), file)


def remedy_compose(bed, kind):
    sample = store_sample(bed, kind)
    parts, target = [sample.name, sample.name], kind.new_name(bed)
    expect_remedy(
        "'shoal cat PART... | shoal put - NAME'",
        bed.admin.run,
        "compose",
        target,
        *parts,
    )
    bed.admin.run("put", "-", target, stdin=bed.admin.run("cat", *parts))
    compare(sample.owner.read(target), {"content": 2 * sample.file["content"]})


def remedy_transaction(bed, kind):
    name, file = kind.new_name(bed), random_file(Command, SMALL)
    expect_remedy("conditional put", Transaction(bed.admin).write, name, file)
    Command(bed.admin).write(name, file, if_absent=True)
    compare(Command(bed.admin).read(name), file)


def remedy_guard(bed, kind, command, guarded):
    names = {"source": stored_name(bed, kind), "target": stored_name(bed, kind)}
    guard(bed, kind, unique_name(), names[guarded])
    operands = [names["target"]] if command == "rm" else names.values()
    expect_remedy("--fence none", bed.admin.run, command, *operands)
    bed.admin.run(command, "--fence", "none", *operands)
    store_sample(bed, kind, names[guarded]).verify()


def remedy_guarded_move(bed, kind):
    sample, target = store_sample(bed, ORDINARY), kind.new_name(bed)
    guard(bed, ORDINARY, unique_name(), sample.name)
    expect_remedy(
        "copy the file, and remove it with 'shoal rm --fence'",
        bed.admin.run,
        "mv",
        sample.name,
        target,
    )
    bed.admin.run("cp", sample.name, target)
    bed.admin.run("rm", "--fence", "none", sample.name)
    sample.verify(target)


def remedy_quota(bed, kind):
    def failure():
        return failure_of(store_sample, bed, kind, name_in(bucket), SMALL)

    bucket = kind.create(bed)
    bed.admin.run("bucket", "set", bucket, "size=2KB")
    message = wait_for("the quota is reached", failure)
    assert (
        "'shoal bucket set'" in message
    ), f"the remedy is not to raise the quota: {message}"
    bed.admin.run("bucket", "set", bucket, "size=1GB")
    wait_for("the higher quota applies", lambda: not failure())


def remedy_bucket_rm(bed, kind):
    bucket = bucket_of(store_sample(bed, kind, name_in(kind.create(bed))).name)
    expect_remedy("'shoal rm -r --now'", bed.admin.run, "bucket", "rm", bucket)
    bypass = ["--bypass-governance"] if kind.name == "locked" else []
    bed.admin.run("rm", "-r", "--now", *bypass, bucket)
    if kind.name != "implicit":
        bed.admin.run("bucket", "rm", bucket)
    assert failure_of(
        bed.admin.run, "bucket", "stat", bucket
    ), "the bucket still exists"


def cells():
    clients, keyless = (
        [Command, Recursive, Remote, Python],
        kinds_named("encrypted-no-key", "encrypted-wrong-key"),
    )
    yield from itertools.product(
        [remedy_bucket_key], keyless, ["write", "copy", "move", "remove"], clients
    )
    yield from itertools.product(
        [remedy_sse_key], kinds_named("sse-default", "sse-required"), clients
    )
    yield from itertools.product([remedy_compose], kinds_named("encrypted"))
    yield from itertools.product([remedy_transaction], kinds_named("encrypted", "fs"))
    yield from itertools.product(
        [remedy_guard], KINDS_WITH_KEYS, ["rm", "cp", "mv"], ["target"]
    )
    yield from itertools.product([remedy_guard], KINDS_WITH_KEYS, ["mv"], ["source"])
    yield from itertools.product([remedy_guarded_move], kinds_named("fs"))
    yield from itertools.product([remedy_quota, remedy_bucket_rm], KINDS_WITH_KEYS)
