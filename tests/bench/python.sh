#!/bin/sh
# Installs the Python package from this checkout's last commit, as a user does. Then prints how long each call with a
# limit of one second takes while the node is stopped, and how much one column of a Parquet file moves.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/../e2e/lib.sh"

top=$(realpath "$(dirname "$0")/../..")
unset SHOAL_LIBRARY
export PYTHONPATH="$top/tests/python" PYTHONDONTWRITEBYTECODE=1 AWS_EC2_METADATA_DISABLED=true
export SHOAL WORK="$work" SHOAL_DATA="$work/1" XDG_CONFIG_HOME="$work/config"
python3 -m venv "$work/venv" || fail "creating a virtual environment"
python=$work/venv/bin/python
expect 0 "pip installs from a git URL" "$python" -m pip install --no-compile \
    "git+file://$top#subdirectory=cli/python" fsspec pyarrow pytest

swarm 1 --arcs 4
"$python" - <<'END' || fail "the time limits"
import time
from common import background, frozen_node
from test_limits import limited_calls

def measure(call):
    began = time.monotonic()
    error = background(call).exception()
    return f"{time.monotonic() - began:.2f} s  {type(error).__name__}"

calls = limited_calls("limits", 1)
with frozen_node():
    for name, result in {name: background(lambda call=call: measure(call)) for name, call in calls.items()}.items():
        print(f"{name:18}{result.result()}")
END
"$python" -m unittest -v -k cancelled with_asyncio || fail "cancelled waits"
"$python" -m pytest -qs -p no:cacheprovider -k one_column "$top/tests/python/with_fsspec.py" || fail "reading one column"
