#!/bin/sh
# Any client can write the records from which a node restores services. None of them may make the node run a command.
# shellcheck disable=SC2016 # the inner shells and jq expand these
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

found 1 --arcs 16
cd "$work" || exit 1
export SHOAL_DATA="$work/1"

# The check notes the process that keeps the registration: the parent of its two monitors.
cat >check <<'EOF'
pid=$2
for _ in 1 2; do read -r _ _ _ pid _ <"/proc/$pid/stat"; done
echo "${NOTIFY_SOCKET:-}" >"$1.notify"
echo "$pid" >"$1.new" && mv "$1.new" "$1.keeper"
EOF
has_keeper() { # NAME
    [ -s "$1.keeper" ] && kill -0 "$(cat "$1.keeper")" 2>/dev/null
}
has_ended() { # PID
    ! grep -qs '^State:.[^Z]' "/proc/$1/status"
}
record() { # NAME
    "$SHOAL" kv get service-registry "$1 127.0.0.1:1"
}
forge() { # NAME FROM FILTER
    "$SHOAL" kv put service-registry "$1 127.0.0.1:1" "$(record "$2" | jq -c --arg name "$1" ".name = \$name | $3")"
}
# The processes that the node forked have its command line.
forked() {
    grep -lsaP "node\\x00-d\\x00$work/1\\x00" /proc/[0-9]*/cmdline | cut -d / -f 3 | grep -vx "$(pid_of 1)"
}
only_keeper_is_left() {
    [ "$(forked)" = "$(cat valid.keeper)" ]
}
none_is_left() {
    [ -z "$(forked)" ]
}

wait_for 30 "the restoring process exits when it has nothing to do" none_is_left
for name in altered linked valid writable; do
    "$SHOAL" service register $name 127.0.0.1:1 --every 200ms --ttl 1m --check "sh check $name \$PPID" >/dev/null
    wait_for 20 "the keeper of $name runs a check" has_keeper $name
    keeper=$(cat $name.keeper)
    kill -KILL "$keeper"
    wait_for 20 "the keeper of $name is gone" has_ended "$keeper"
done
forge command valid '.private = false | .check = "touch '"$work"'/ran" | .token = "0" * 32'
forge path valid '.token = "../../planted"'
forge copy valid .
forge altered altered '.insecure = true'
jq -n --arg work "$work" --arg record "$(record path)" '{check: "touch ran", directory: $work, record: $record}' >planted
chmod g+w "1/checks/$(record writable | jq -r .token)"
saved=1/checks/$(record linked | jq -r .token)
mv "$saved" moved && ln -s "$work/moved" "$saved"

kill_nodes 1
rm ./*.keeper
export NOTIFY_SOCKET="$work/notify"
start 1
wait_for 30 "the valid record is restored" has_keeper valid
wait_for 30 "no other record has a keeper" only_keeper_is_left
[ ! -e ran ] || fail "the node ran a command from a record"
[ "$(echo ./*.keeper)" = ./valid.keeper ] || fail "the node ran an untrusted check: $(echo ./*.keeper)"
expect 3 "a copied record does not run the saved check" "$SHOAL" kv get service/copy 127.0.0.1:1
[ -z "$(cat valid.notify)" ] || fail "a check inherits the node's NOTIFY_SOCKET"
if [ "$(id -u)" -eq 0 ]; then # only root may inspect the program's descriptors
    ! find "/proc/$(cat valid.keeper)/fd" -lname "$work/1*" | grep . || fail "the keeper holds a file of the node"
fi

"$SHOAL" service deregister valid 127.0.0.1:1
stop_node 1
mv 1 removed
wait_for 30 "the keeper exits with the data directory" none_is_left
ok "only an unchanged record of the node's user runs its check"
