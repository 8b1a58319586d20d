#!/bin/sh
# The advice of 'invite', and of a join after a mistaken 'init', is followed word by word.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

command -v script >/dev/null || skip "script is not installed"
found 1 --arcs 4
cd "$work" || exit 1
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

on_terminal() { # COMMAND: the file "screen" gets its output
    SHOAL_DATA=$work/1 SHELL=/bin/sh script -qec "'$SHOAL' $1" /dev/null </dev/null | tr -d '\r' >screen
}

advised() { # the arguments of the command on the screen
    sed -n 's/^    shoal //p' screen
}

expect 0 "a ticket for a script" shoal 1 invite
[ "$(wc -l <stdout) $(wc -c <stderr)" = '1 0' ] || fail "a script gets more than the ticket: $(cat stdout stderr)"

on_terminal 'invite --expires 2h >ticket'
[ "$(wc -l <ticket)" -eq 1 ] || fail "the file has more than the ticket"
[ "$(advised)" = 'node --join TICKET' ] || fail "the screen shows: $(cat screen)"
expiry=$(sed -n 's/.*expires at \([^ ]*Z\)\..*/\1/p' screen)
listed=$(shoal 1 invite --list --json | jq -r 'map(.expires) | max')
[ $((($(date -d "$expiry" +%s) - $(date -d "$listed" +%s)) / 600)) -eq 0 ] || fail "the ticket expires at $listed, not $expiry"
ok "a terminal shows the expiry, and not a ticket that goes to a file"

on_terminal 'invite --client'
# shellcheck disable=SC2046 # words
expect 0 "the command for a client" "$SHOAL" $(advised)

on_terminal invite
[ "$(advised)" = "node --join $(head -n 1 screen)" ] || fail "the screen shows: $(cat screen)"
ticket=$(head -n 1 screen)

found 2 --arcs 4
echo precious >file
put 2 file kept || fail "cannot store in the mistaken swarm"
stop_node 2
refused 1 'different swarms\. To join, rename the directory.*repeat the command' "a join after init" \
    timeout 60 "$SHOAL" node -d 2 --listen 127.0.0.1:0 --join "$ticket"
mv 2 3
start 2 --join "$ticket"
[ "$(status_json 2 .swarm)" = "$(status_json 1 .swarm)" ] || fail "the node has not joined"
start 3
must_be_same 3 kept file
ok "the same command joins after the rename, and the old directory keeps its data"
