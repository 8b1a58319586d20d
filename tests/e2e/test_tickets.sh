#!/bin/sh
# Who may join: tickets that are wrong, forged, expired, used up or of another swarm are refused with a clear line.
. "$(dirname "$0")/lib.sh"

# try_join CODE PHRASE WHAT TICKET: in a fresh directory, and nobody new is in the swarm afterwards.
try_join() {
    rm -rf "$work/guest"
    before=$(members)
    refused "$1" "$2" "$3" timeout 60 "$SHOAL" node -d "$work/guest" --listen 127.0.0.1:0 --join "$4"
    ! grep -q '^ready:' "$work/stdout" || fail "$3: it says that it serves"
    [ "$(members)" = "$before" ] || fail "$3: it is a member now"
}

members() {
    status_json 1 '[.members[].id] | join(" ")'
}

invite() { # [OPTION...]
    "$SHOAL" invite -d "$work/1" "$@" || fail "no ticket"
}

forged() { # FIELD, of a good ticket
    invite | "$TOOLS/forge_ticket" "$1"
}

found 1 --arcs 64
good=$(invite)
[ "$(printf '%s\n' "$good" | wc -l)" -eq 1 ] || fail "invite prints more than the ticket"

try_join 2 "no ticket found" "not a ticket at all" "hello"
try_join 2 mistyped "a ticket with one character changed" "$(printf %s "$good" | sed 's/^\(.\{30\}\)Y/\1z/; t
    s/./Y/31')"
try_join 2 "cut short" "half a ticket" "$(printf %s "$good" | cut -c 1-60)"
for option in "" "--join-file"; do
    refused 2 'with --join;' "a ticket behind '$option'" "$SHOAL" node -d "$work/guest" $option "$good"
    ! grep -qF "$good" "$work/stderr" || fail "the ticket is in the message"
done
refused 2 'with --join;' "most of a ticket as a file name" "$SHOAL" node -d "$work/guest" --join-file "${good%?????}"
! grep -qF "${good%?????}" "$work/stderr" || fail "the ticket's secret is in the message"
try_join 1 "belongs to another swarm" "a ticket with another secret" "$(forged secret)"
try_join 1 "belongs to another swarm" "a ticket with an unknown number" "$(forged id)"
try_join 1 "belongs to another swarm" "a ticket of another swarm at this address" "$(forged swarm)"
try_join 1 "belongs to another swarm" "a ticket that names another inviter" "$(forged inviter)"

brief=$(invite --expires 1s)
sleep 1.1 # it is time itself that is tested here
try_join 1 expired "an expired ticket" "$brief"
# The swarm's own opinion counts, not what the text says.
try_join 1 expired "an expired ticket made to look fresh" "$(printf '%s\n' "$brief" | "$TOOLS/forge_ticket" expires)"

start 2 --join "$(printf '"%s"' "$good" | fold -w 72)"
ok "a good ticket, quoted and wrapped, lets a node in"
try_join 1 "already used" "the same ticket once more" "$good"

# One that was refused comes in with a good ticket, into the same directory.
twice=$(invite --uses 2)
mv "$work/guest" "$work/3"
start 3 --join "$twice"
start 4 --join "$twice"
ok "a ticket for two lets two in"
remembers() { # PID
    printf '%s\n' "$twice" | "$TOOLS/remembers_ticket" "$1" | sed 's/:.*//'
}
[ "$(remembers self)" = yes ] || fail "a ticket that is in memory is not found there"
# A node is not dumpable, so reading its memory needs CAP_SYS_PTRACE.
if head -c 0 "/proc/$(pid_of 3)/mem" 2>/dev/null; then
    [ "$(remembers "$(pid_of 3)")" = no ] || fail "and the first keeps it in memory, or nobody can tell"
    ok "none of whom keeps it in memory"
fi
try_join 1 "already used" "but not a third" "$twice"

await_healthy 1 4 # as an operator does before he takes a node away: arcs that move may have two copies
number=$(member_number 3)
kill_nodes 3
start 3
[ "$(member_number 3)" = "$number" ] || fail "node 3 came back as another member"
await_healthy 1 4
stop_node 4
[ "$status" -eq 0 ] || fail "node 4 ends with status $status"
start 4 --join "$twice"
ok "a member comes back without a ticket, and with its old one"

mkdir "$work/elsewhere"
found 5 --arcs 64
other=$("$SHOAL" invite -d "$work/5") || fail "no ticket from the other swarm"
await_healthy 1 4
stop_node 4
refused 1 "different swarms" "a member of this swarm with a ticket of another" \
    timeout 60 "$SHOAL" node -d "$work/4" --listen "127.0.0.1:$(cat "$work/4.port")" --join "$other"
stop_node 5
try_join 1 "reach|timed out" "a ticket of a node that is gone" "$other"

# --- made-up tickets cost the root nothing, and few lines --------------------------------------------------------------

entries() { # what the root's log has, as far as one can see from outside: nobody else writes to it meanwhile
    "$SHOAL" invite -d "$work/1" --list --json | jq length
}

lines=$(grep -c 'refused a join request' "$work/1.log")
before=$(entries)
wrong=$(forged secret)
tries=0
while [ "$tries" -lt 8 ]; do
    rm -rf "$work/guest"
    timeout 60 "$SHOAL" node -d "$work/guest" --listen 127.0.0.1:0 --join "$wrong" >/dev/null 2>&1
    tries=$((tries + 1))
done
[ $(($(grep -c 'refused a join request' "$work/1.log") - lines)) -le 2 ] || fail "each made-up ticket has a line of its own"
[ "$(entries)" -eq $((before + 1)) ] || fail "made-up tickets leave something behind"
ok "eight made-up tickets have not eight lines in the log"

# --- the ticket leaves the command line; or never gets there -----------------------------------------------------------

hidden=$(invite)
launch 6 --join "$hidden"
await 6
tr '\0' ' ' <"/proc/$(pid_of 6)/cmdline" | grep -q "${hidden#shoal2}" && fail "the ticket stands in the list of processes"
tr '\0' '\n' <"/proc/$(pid_of 6)/cmdline" | grep -q '^\*\**$' || fail "the ticket was not overwritten"
ok "a ticket on the command line is overwritten there"
{ printf '\357\273\277\n'; invite | fold -w 76; } | sed 's/$/\r/' >"$work/ticket"
start 7 --join-file "$work/ticket"
ok "a ticket is read from a file with a BOM, a blank line, line breaks and CRLF"
refused 1 "already used" "the same file on standard input" \
    timeout 60 "$SHOAL" node -d "$work/guest" --listen 127.0.0.1:0 --join - <"$work/ticket"
refused 2 "no ticket" "a file that is not there" \
    timeout 60 "$SHOAL" node -d "$work/guest" --listen 127.0.0.1:0 --join-file "$work/nothing"

# --- listed, revoked ---------------------------------------------------------------------------------------------------

field() { # ID FIELD
    "$SHOAL" invite -d "$work/2" --list --json | jq -r ".[] | select(.id == \"$1\") | .$2"
}

known=$("$SHOAL" invite -d "$work/1" --list --json | jq -r '.[].id' | sort)
week=$("$SHOAL" invite -d "$work/3" --expires 7d --uses 5) || fail "no ticket"
id=$({ echo "$known"; "$SHOAL" invite -d "$work/2" --list --json | jq -r '.[].id'; } | sort | uniq -u)
[ "$(field "$id" by)" = "$(member_number 3)" ] && [ "$(field "$id" uses)" = 5 ] && [ "$(field "$id" over)" = false ] ||
    fail "the list does not say what was asked for: $("$SHOAL" invite -d "$work/2" --list)"
"$SHOAL" invite -d "$work/1" --list | grep -q "^$id .*  5\$" || fail "the list for people lacks the ticket"
ok "a ticket is listed by any node, with who made it and for how many"
refused 3 "no ticket 0000" "revoking what is not there" "$SHOAL" invite -d "$work/1" --revoke 0000000000
expect 0 "a ticket is revoked by the beginning of its id" "$SHOAL" invite -d "$work/1" --revoke "$(echo "$id" | cut -c 1-12)"
[ -z "$(field "$id" by)" ] || fail "a revoked ticket is listed"
try_join 1 "revoked" "a revoked ticket" "$week"

# --- a ticket outlives who made it; a removal takes its tickets along ---------------------------------------------------

unheard() { # NODE: by the first
    [ "$(status_json 1 ".members[] | select(.node == $1) | .alive")" = false ]
}

start 4
await_healthy 1 6
lasting=$("$SHOAL" invite -d "$work/7" --uses 3) || fail "no ticket"
kept=$("$SHOAL" invite -d "$work/6" --uses 3) || fail "no ticket"
seven=$(member_number 7)
six=$(member_number 6)
kill_nodes 7
start 8 --join "$lasting"
ok "a ticket lets in when the node that made it is down"
wait_for 20 "the death of node $seven is noticed" unheard "$seven"
expect 0 "the node that is down is removed" "$SHOAL" remove -d "$work/1" "$seven"
try_join 1 "revoked" "a ticket of a node that was removed" "$lasting"
await_healthy 1 6 # until what the first had is with others, the next is not to be lost
kill_nodes 6
wait_for 20 "the death of node $six is noticed" unheard "$six"
expect 0 "another is removed, and its tickets stay" "$SHOAL" remove -d "$work/1" --keep-tickets "$six"
start 9 --join "$kept"
ok "they are good still"

six_members() {
    [ "$(status_json 1 '[.members[] | select(.state != "gone")] | length')" = 6 ]
}
wait_for 20 "node 1 lists six members" six_members
ok "the swarm has exactly the members that were let in"
