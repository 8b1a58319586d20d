#!/bin/sh
# generate.sh OUT [EMULATOR...] PROGRAM: writes the man page and the completions of PROGRAM to the directory OUT.
# OUT/man.in is the man page's template with the version and the date filled in.
set -eu
export LC_ALL=C
here=$(dirname "$0")
out=$1
shift

"$@" help >"$out/overview.txt"
sed -n 's/^  shoal \([^ ]*\).*/\1/p' "$out/overview.txt" | while read -r command; do
    "$@" help "$command"
done >"$out/commands.txt"

fill() { # FORMAT TEMPLATE OUTPUT
    awk -f "$here/help.awk" -f "$here/$1.awk" \
        input=overview "$out/overview.txt" input=commands "$out/commands.txt" input=template "$2" >"$out/$3"
}

fill man "$out/man.in" shoal.1
for shell in bash zsh fish; do
    fill "$shell" "$here/$shell.in" "shoal.$shell"
done
