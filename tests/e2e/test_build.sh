#!/bin/sh
# Warnings are errors only in the development presets, so a newer compiler cannot break a user's build.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

expect 0 "configuring without a preset" cmake -S "$e2e/../.." -B "$work/plain" -G Ninja -DCMAKE_BUILD_TYPE=Release
! grep -q -e -Werror "$work/plain/build.ninja" || fail "warnings are errors without a preset"
expect 0 "configuring with the dev preset" cmake -S "$e2e/../.." -B "$work/plain" --preset dev
grep -q -e -Werror "$work/plain/build.ninja" || fail "warnings are not errors with the dev preset"
