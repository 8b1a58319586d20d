#!/bin/sh
# The Python package as users get it: installed by pip from a folder, a wheel and a git URL, each in a fresh virtual
# environment, over an installed libshoal. Then the examples of the documentation, and a failover.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

[ -z "${SANITIZE:-}" ] || skip "Python cannot load a library that was built with a sanitizer"
top=$(realpath "$e2e/../..")
unset PYTHONPATH SHOAL_LIBRARY
export PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONDONTWRITEBYTECODE=1 SHOAL WORK="$work" SHOAL_DATA="$work/1"
cmake --install "$TOOLS" --prefix "$work/prefix" >"$work/install" 2>&1 || fail "cmake --install"
PATH=$work/prefix/bin:$PATH
cd "$work" || exit 1

mkdir -p clone/cli
cp -R "$top/cli/python" clone/cli/
{
    git init -q clone && git -C clone add . &&
        git -C clone -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -qm package
} || fail "creating a git repository"
python3 -m venv installer || fail "creating a virtual environment"
expect 0 "pip builds a wheel" installer/bin/pip wheel --no-deps -w wheels ./clone/cli/python

install_from() { # ENVIRONMENT SOURCE
    python3 -m venv --without-pip "$1" || fail "creating a virtual environment"
    expect 0 "pip installs from $1" installer/bin/pip --python "$1/bin/python" install "$2"
    [ -f "$(echo "$1"/lib/*/site-packages/shoal/py.typed)" ] || fail "$1 has no py.typed"
}
install_from folder ./clone/cli/python
install_from wheel wheels/shoal-*-py3-none-any.whl
install_from git "git+file://$work/clone#subdirectory=cli/python"
rm -rf clone wheels

examples() { # PAGE
    # shellcheck disable=SC2016 # the fences of Markdown
    sed -n '/^```python$/,/^```$/p' "$1" | grep -v '^```'
}
swarm 3 --arcs 4
examples "$top/cli/python/README.md" >readme.py
for environment in folder wheel git; do
    expect 0 "the program in $environment takes a lock, and stores and fetches a file" "$environment/bin/python" readme.py
    [ "$(cat stdout)" = hello ] || fail "the program printed: $(cat stdout)"
done
examples "$top/cli/manual/library.md" >manual.py
expect 0 "the examples of the manual" wheel/bin/python manual.py
expect 0 "transfers and a lock continue when their node is killed" \
    env PYTHONPATH="$top/tests/python" wheel/bin/python -m unittest failover
