#!/bin/sh
# python.sh ROOT VENV: all Python passes ruff, and Python outside tests/ passes mypy --strict.
# Debian 12 has no ruff, so both tools are installed from PyPI into the virtual environment VENV.
set -eu
. "$(dirname "$0")/common.sh"
venv=$(realpath -m "$2")
cd "$1"

files=$(for folder in $SOURCE_FOLDERS .ci; do [ ! -d "$folder" ] || find "$folder" -type f -name '*.py'; done)
if [ -z "$files" ]; then
    echo "skip: the tree has no Python files"
    exit 77
fi
[ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check ruff==0.6.9 mypy==1.11.2
echo "$files" | xargs "$venv/bin/ruff" check --no-cache
echo "$files" | sed '/^tests\//d' | xargs -r "$venv/bin/mypy" --strict --cache-dir "$venv/mypy-cache"
