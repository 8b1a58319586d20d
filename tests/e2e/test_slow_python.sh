#!/bin/sh
# The Python package as users get it: a wheel that pip builds from a git URL, the same wheel after auditwheel, and a
# package that uses an installed libshoal. Then the examples of the documentation, asyncio, fsspec and a failover.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

[ -z "${SANITIZE:-}" ] || skip "Python cannot load a library that was built with a sanitizer"
top=$(realpath "$e2e/../..")
unset PYTHONPATH SHOAL_LIBRARY
export PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONDONTWRITEBYTECODE=1 SHOAL WORK="$work" SHOAL_DATA="$work/1"
export XDG_CONFIG_HOME="$work/config" AWS_EC2_METADATA_DISABLED=true
cd "$work" || exit 1

mkdir clone
cp -R "$top/CMakeLists.txt" "$top/cli" "$top/crypto" "$top/dht" "$top/node" clone/
{
    git init -q clone && git -C clone add . &&
        git -C clone -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -qm package
} || fail "creating a git repository"
python3 -m venv installer || fail "creating a virtual environment"
# The patchelf of Debian 12 is too old for auditwheel.
expect 0 "pip installs auditwheel" installer/bin/pip install --no-compile auditwheel patchelf
# Without optimization, the library compiles several times faster. Debian's CMake is older than 4, so pip installs
# the newest, as it does for a user who has none.
expect 0 "pip builds a wheel from a git URL" installer/bin/pip wheel --no-deps -w built \
    --config-settings cmake.build-type=None --config-settings 'cmake.version=>=4' \
    "git+file://$work/clone#subdirectory=cli/python"
expect 0 "auditwheel adds the libraries" env PATH="$work/installer/bin:$PATH" auditwheel repair -w repaired built/shoal-*.whl

install_into() { # ENVIRONMENT ARGUMENT...
    local environment="$1"
    shift
    python3 -m venv --without-pip "$environment" || fail "creating a virtual environment"
    expect 0 "pip installs into $environment" installer/bin/pip --python "$environment/bin/python" install --no-compile "$@"
    [ -f "$(echo "$environment"/lib/*/site-packages/shoal/py.typed)" ] || fail "$environment has no py.typed"
}
install_into git built/shoal-*.whl
install_into wheel repaired/shoal-*-py3-none-manylinux*.whl fsspec==2027.1.0 pyarrow==27.0.0 pytest \
    boto3 pandas==3.1.2 polars==2.2.0 fastexcel==0.22.0 xlsxwriter==3.3.7 zarr==3.1.6 duckdb==2.0.1 dask==2027.1.0
install_into system --config-settings wheel.cmake=false ./clone/cli/python
rm -rf clone built repaired
ok "the package is built and installed"

examples() { # PAGE
    # shellcheck disable=SC2016 # the fences of Markdown
    sed -n '/^```python$/,/^```$/p' "$1" | grep -v '^```'
}
# check_example ENVIRONMENT FOLDER LIBRARY...: the README's example runs, with these libraries from that folder.
check_example() {
    local environment="$1" folder="$2" library
    shift 2
    expect 0 "the README's example in $environment" "$environment/bin/python" readme.py
    [ "$(head -n 1 stdout)" = hello ] || fail "the example printed: $(head -n 1 stdout)"
    for library; do
        grep -q "$work/$folder/.*$library" stdout || fail "$library is not from $folder: $(grep "$library" stdout)"
    done
}
swarm 3 --arcs 4
{ examples "$top/cli/python/README.md" && echo 'print(open("/proc/self/maps").read())'; } >readme.py
check_example git git libshoal
check_example wheel wheel libshoal libsodium libuv libcbor libbsd libutf8proc
cmake --install "$TOOLS" --prefix "$work/prefix" >"$work/install" 2>&1 || fail "cmake --install"
PATH=$work/prefix/bin:$PATH
check_example system prefix libshoal

examples "$top/cli/manual/python.md" >manual.py
expect 0 "the examples of the manual" wheel/bin/python manual.py
sed 's/^```.*//' "$top/cli/manual/python.md" >sessions.txt
expect 0 "the outputs in the manual" wheel/bin/python -m doctest sessions.txt

export PYTHONPATH="$top/tests/python"
expect 0 "transfers and a lock continue when their node is killed" wheel/bin/python -m unittest failover

# The other tests make thousands of requests, which one node commits faster.
kill_nodes 1 2
rm -rf 1 2 3 ./*.pid ./*.port
swarm 1 --arcs 4
export SHOAL_LIBRARY="$TOOLS/libshoal.so.0"
wheel/bin/python -X dev -m unittest with_asyncio || fail "the asyncio client"
wheel/bin/python -m pytest -qs -p no:cacheprovider --basetemp pytest "$top/tests/python/with_fsspec.py" \
    "$top/tests/python/with_data_tools.py" || fail "the fsspec file system"
ok "asyncio and fsspec"
