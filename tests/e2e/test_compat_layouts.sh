#!/bin/sh
# The encodings and row layouts of every released format are frozen: see tests/compat/README.md.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

remedy='a released format must not change; give the new layout a new format number and its own fixture set'

# The golden tests tie these files to the encoders. Writing them again does not change the sums.
sums=$compat/released/encodings.txt
cut -d ' ' -f 2- "$sums" | (cd "$e2e/../fuzz/corpus" && sha256sum --quiet --strict -c) || fail "encodings.txt: $remedy"
ok "$(wc -l <"$sums") golden encodings are unchanged"

fields=$compat/released/fields.txt
/usr/bin/python3 "$compat/field_order.py" "$e2e/../../node/wire/MESSAGES.md" "$fields" || fail "fields.txt: $remedy"
ok "$(wc -l <"$fields") released lists of fields keep their order"

unchanged() { # EXPECTED COMMAND...
    local expected=$1
    shift
    if ! "$@" >"$work/rows" || ! diff -u "$expected" "$work/rows" || grep DIFFERS "$work/rows"; then
        fail "${expected#"$compat"/}: $remedy"
    fi
}

for expected in "$compat"/*/*.rows; do
    unpack "${expected%.rows}.tar.xz"
    unchanged "$expected" rows "${expected%/*}"
    unchanged "${expected%.rows}.local" local_rows
    ok "${expected#"$compat"/}: the layouts are unchanged"
done
