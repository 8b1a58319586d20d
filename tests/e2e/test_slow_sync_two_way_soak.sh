#!/bin/sh
# The soak test of `sync --two-way` (tests/soak/two_way.py), for SOAK_SECONDS, with SOAK_RATE changes a second, and SEED.
# One watcher is of the previous release. With SHOAL_ZIP and WINDOWS_BUILD, as for the scripts in tests/windows, one runs under Wine.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/mounts_lib.sh
. "$e2e/mounts_lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
need_previous
seed=${SEED:-$(sh "$e2e/../sample.sh" number two-way)}
cd "$work" || exit 1

at_end() {
    unmount_all
}

(command -v vim && command -v nano) >/dev/null || skip 'it needs vim and nano'
mount_exfat "$work/stick" || skip 'exfat-fuse cannot be mounted'
set -- --seconds "${SOAK_SECONDS:-60}" --rate "${SOAK_RATE:-3}" --seed "$seed" --old "$old"
if [ -n "${SHOAL_ZIP:-}" ]; then
    cmake -E tar xf "$SHOAL_ZIP" || fail 'cannot unpack the zip'
    cp "$WINDOWS_BUILD/ucrtbase.dll" shoal-*/ || fail "Microsoft's C runtime is missing"
    set -- "$@" --exe "$work"/shoal-*/shoal.exe
fi
python3 -X utf8 -B "$e2e/../soak/two_way.py" "$SHOAL" "$work" "$work/stick" "$@" || fail "seed $seed"
ok "seed $seed"
