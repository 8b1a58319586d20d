#!/bin/sh
# -d and --data before the command mean the same as after it.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

swarm 1
export SHOAL_DATA="$work/absent"
echo hello >"$work/file"

expect 0 "-d DIR before the command" "$SHOAL" -d "$work/1" put "$work/file" greeting
for option in "-d$work/1" "--data=$work/1"; do
    [ "$("$SHOAL" "$option" cat greeting)" = hello ] || fail "$option before the command is not used"
done
[ "$("$SHOAL" --data "$work/1" lock l -- echo -d ran)" = "-d ran" ] || fail "the words after -- were changed"
[ "$("$SHOAL" -d "$work/absent" cat -d "$work/1" greeting)" = hello ] || fail "the last -d does not win"
ok "every spelling selects the node"

for words in help "help ls" --help version "ls --help"; do
    # shellcheck disable=SC2086 # a list of words
    [ "$("$SHOAL" -d "$work/1" $words)" = "$("$SHOAL" $words)" ] || fail "-d changes the output of 'shoal $words'"
done
ok "help and version ignore -d"

refused 2 "option -d needs a value" "-d without a directory" "$SHOAL" -d
refused 2 "option -d needs a path" "-d with an empty path" "$SHOAL" -d '' ls
refused 2 "--json must come after the command" "another option before the command" "$SHOAL" -d "$work/1" --json ls
refused 2 "unknown command 'lsx'" "an unknown command after -d" "$SHOAL" -d "$work/1" lsx
expect 2 "-d DIR without a command" "$SHOAL" -d "$work/1"
