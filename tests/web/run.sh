#!/bin/sh
# run.sh SHOAL SCRIPT [ARGUMENT...]: runs a script of this folder against the program SHOAL.
set -eu
web=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/web/tools.sh
. "$web/tools.sh"
[ $# -ge 2 ] || {
    echo "usage: sh tests/web/run.sh build/dev/shoal SCRIPT [ARGUMENT...]" >&2
    exit 2
}
SHOAL=$(realpath "$1")
script=$web/$2
shift 2
install_web_tools "$web" "$(dirname "$SHOAL")"
export SHOAL
exec node "$script" "$@"
