#!/bin/sh
# Records the interfaces of this tree and its program in the set of a release, after make_fixtures.sh. See README.md.
#
#   SHOAL=PROGRAM sh tests/compat/record_interfaces.sh RELEASE
set -eu
export LC_ALL=C
release=${1:?the name of the fixture set}
cd "$(dirname "$0")/../.."
out=tests/compat/$release
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Adds the new lines of $work/LIST to that list. A second run replaces the lines of the first.
append() { # LIST
    list=tests/compat/released/$1.txt
    awk -v release="$release" '
        NR > FNR { if (!($0 in known)) print release, $0; next }
        $1 != release { print; known[substr($0, length($1) + 2)] }' "$list" "$work/$1" >"$work/list"
    cp "$work/list" "$list"
}

RECORD=$release sh tests/e2e/test_compat_socket.sh
RECORD=1 sh "tests/e2e/test_compat_commands_$release.sh"
(cd tests/fuzz/corpus && sha256sum client/* command/* peer/* raft/*) >"$work/encodings"
python3 tests/compat/field_order.py node/wire/MESSAGES.md >"$work/fields"
cp tests/compat/libshoal.abi "$work/symbols"
append encodings
append fields
append symbols

for command in $("$SHOAL" help | sed -n 's/^  shoal \([^ ]*\).*/\1/p'); do
    "$SHOAL" help "$command" | sed -nE 's/^  (-., )?--([^ ]+).*/\2/p' | xargs -r echo "$command"
done >"$out/options.txt"

# The size and the last member of each struct that begins with its size.
printf '#include "%s"\n' cli/lib/shoal*.h >"$work/sizes.c"
sed -E 's/\[.*//; s/\*/ /g' "$work/symbols" | awk '
    BEGIN { print "#include <stdio.h>\nint main(void) {" }
    /^struct .* member 00: size_t size$/ { last[$2] }
    $1 == "struct" && $2 in last { last[$2] = $NF }
    END {
        for (name in last) printf "printf(\"%s %%zu %s\\n\", sizeof(struct %s));\n", name, last[name], name
        print "}"
    }' >>"$work/sizes.c"
cc -I . -o "$work/sizes" "$work/sizes.c"
"$work/sizes" | sort >"$out/options_sizes.txt"
