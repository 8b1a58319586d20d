"""Most tests share one node and one gateway, and each gets its own bucket. A test that stops nodes uses own_swarm."""

import itertools
import os
import pathlib

import pytest

# No client may find the user's credentials, a proxy or a cloud's metadata service.
for variable in list(os.environ):
    if variable.startswith(("AWS_", "BOTO", "RCLONE_", "RESTIC_")) or variable.lower().endswith("_proxy"):
        del os.environ[variable]
os.environ.update(
    AWS_EC2_METADATA_DISABLED="true",
    AWS_CONFIG_FILE=os.devnull,
    AWS_SHARED_CREDENTIALS_FILE=os.devnull,
    BOTO_CONFIG=os.devnull,
)

from harness import Swarm  # noqa: E402

WORK = pathlib.Path(os.environ["WORK"])
NUMBERS = itertools.count(1)


@pytest.fixture(scope="session")
def swarm():
    with Swarm(WORK / "shared") as started:
        yield started


@pytest.fixture
def own_swarm():
    """Three nodes, without a gateway."""
    with Swarm(WORK / f"own{next(NUMBERS)}", 3) as started:
        yield started


@pytest.fixture(scope="session")
def gateway(swarm):
    """The clients do not retry, so they would fail on a pooled connection that times out just as they reuse it."""
    return swarm.start_gateway("--timeout", "1h")


@pytest.fixture(scope="session")
def tls_gateway(swarm):
    return swarm.start_gateway("--timeout", "1h", tls=True)


@pytest.fixture(scope="session")
def s3(gateway):
    return gateway.client()


@pytest.fixture(scope="session")
def other_key(swarm):
    return swarm.new_key("other", "--create-buckets")


@pytest.fixture(scope="session")
def other(gateway, other_key):
    return gateway.client(other_key)


@pytest.fixture(scope="session")
def anonymous(gateway):
    return gateway.client(None)


@pytest.fixture
def bucket(s3):
    """It obeys public ACLs, so that the default block hides no wrong ACL from a test."""
    name = f"bucket-{next(NUMBERS)}"
    s3.create_bucket(Bucket=name)
    s3.delete_public_access_block(Bucket=name)
    return name
