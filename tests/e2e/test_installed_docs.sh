#!/bin/sh
# Every link in the installed documents leads to an installed file. test_manual.sh checks the links in the source tree.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

cmake --install "$TOOLS" --prefix "$work/prefix" --component Unspecified >"$work/install" 2>&1 || fail "cmake --install"
cd "$work/prefix/share/doc/shoal" || fail "no documents are installed"
grep -roE --include='*.md' '\]\([^)#:]+[)#]' . | sed 's/[^/]*:](//; s/.$//' >"$work/targets"
grep -qx ./manual/install.md "$work/targets" || echo "README.md -> manual/install.md" >"$work/dead"
while read -r target; do
    [ -f "$target" ] || echo "$target"
done <"$work/targets" >>"$work/dead"
[ ! -s "$work/dead" ] || fail "$(wc -l <"$work/dead") links are dead or missing: $(sort -u "$work/dead")"
ok "the $(wc -l <"$work/targets") links in the installed documents lead to files"
