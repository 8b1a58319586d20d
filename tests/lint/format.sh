#!/bin/sh
# format.sh ROOT: every C file reads as .clang-format says.
set -eu
. "$(dirname "$0")/common.sh"
cd "$1"
formatter=$(pinned clang-format 14.0.6)
sources | xargs "$formatter" --dry-run --Werror -style=file
