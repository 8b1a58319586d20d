#!/bin/sh
# The encodings and row layouts of every released format are frozen: see tests/compat/README.md.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

remedy='a released format must not change; give the new layout a new format number and its own fixture set'

# The golden tests tie these files to the encoders. Writing them again does not change the sums.
for sums in "$compat"/*/encodings.sha256; do
    (cd "$e2e/../fuzz/corpus" && sha256sum --quiet -c "$sums") || fail "${sums#"$compat"/}: $remedy"
    ok "${sums#"$compat"/}: $(wc -l <"$sums") golden encodings are unchanged"
done

for fields in "$compat"/*/fields.txt; do
    /usr/bin/python3 "$compat/field_order.py" "$e2e/../../node/wire/MESSAGES.md" "$fields" ||
        fail "${fields#"$compat"/}: $remedy"
    ok "${fields#"$compat"/}: the fields of $(wc -l <"$fields") messages keep their order"
done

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
