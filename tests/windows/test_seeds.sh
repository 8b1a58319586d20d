#!/bin/sh
# A seed runs on Windows exactly as on Linux. SEEDS (2) is their number, and MINUTES (5) their length.
# shellcheck source=tests/windows/lib.sh
. "$(dirname "$0")/lib.sh"
[ -x "$TOOLS/shoal-simnet" ] || skip "$TOOLS/shoal-simnet is not built"

verdict_of() { # PROGRAM...
    "$@" --seed "$seed" --minutes "${MINUTES:-5}" | grep -o 'result=pass hash=[0-9a-f]*'
}

# Every seventh seed uses real files, and depends on their holes.
for seed in $(seq 1000 | awk '$1 % 7' | head -n "${SEEDS:-2}"); do
    linux=$(verdict_of "$TOOLS/shoal-simnet") || fail "seed $seed fails on Linux"
    windows=$(verdict_of wine_run "$WINDOWS_BUILD/shoal-simnet.exe")
    [ "$windows" = "$linux" ] || fail "seed $seed has '$windows' instead of '$linux'"
    ok "seed $seed: $windows"
done
