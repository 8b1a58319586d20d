#!/bin/sh
# Two disks die under load, and later two of the root group. The advice of 'status' brings every file back, and no
# other node is stopped for it. RESCUE_NODES=24 RESCUE_ARCS=1024 gives four hosts with six nodes each.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

members=${RESCUE_NODES:-7}
alive=$(seq "$members")
HEALTHY_LIMIT=300

host_of() { # N
    echo "host$(($1 % (${RESCUE_NODES:-7} > 7 ? 4 : 7)))"
}

status_has() { # TEXT
    shoal "$via" status >"$work/status.log" 2>&1
    grep -qF -- "$1" "$work/status.log"
}

rescue_is_over() {
    ! status_has 'a rescue is' && ! grep -q '^unavailable' "$work/status.log"
}

# Only a stopped node shows them, and only if it is one.
find_root_voters() {
    local node
    for node in $alive; do
        stop_node "$node"
        voters=$(shoal "$node" rescue | tr -d '*' | awk '$3 == "yes" { print $1 }')
        start "$node" --host "$(host_of "$node")"
        [ -z "$voters" ] || break
    done
    await_healthy "$node" "$members"
}

write_files() { # PREFIX
    local i=0
    while [ ! -e "$work/stop" ] && [ -d "$work" ]; do
        i=$((i + 1))
        random_file "$work/load/$1$i" 50000
        timeout 2 "$SHOAL" put -d "$work/$via" "$work/load/$1$i" "load/$1$i" && echo "$1$i" >>"$work/acknowledged"
        sleep 0.2
    done >/dev/null 2>&1
}

has_written() { # COUNT
    [ "$(wc -l <"$work/acknowledged")" -ge "$1" ]
}

check_files() { # BUCKET [DIRECTORY]
    rm -rf "$work/out"
    shoal "$via" get -r "$1/" "$work/out" >"$work/get.log" 2>&1 && diff -r "$work/${2:-in}" "$work/out" >>"$work/get.log"
}

# A put that was acknowledged as the disks died may have reached only those, so it is not checked.
check_load() { # FIRST LAST: their lines
    local name
    sed "$1,$2d" "$work/acknowledged" | while read -r name; do
        same "$via" "load/$name" "$work/load/$name" || fail "load/$name is not readable"
    done
}

lose_and_rescue() { # N N
    local writer first last command
    alive=$(echo "$alive" | grep -vx -e "$1" -e "$2")
    via=$(echo "$alive" | tail -n 1)
    members=$((members - 2))
    rm -f "$work/stop"
    : >"$work/acknowledged"
    write_files "$1-" &
    writer=$!
    wait_for 60 "the load" has_written 10
    first=$(($(wc -l <"$work/acknowledged") - 4))
    kill_nodes "$1" "$2"
    last=$(($(wc -l <"$work/acknowledged") + 1))

    wait_for 120 "the advice" status_has "run 'shoal abandon'"
    refused 1 'has not reported' "a lost node must be named" shoal "$via" abandon --yes "$1"
    refused 1 'is still running' "a running node is kept" shoal "$via" abandon --yes "$1" "$2" "$(echo "$alive" | head -n 1)"
    expect 1 "the dry run" settled shoal "$via" abandon
    tee "$work/report" <"$work/stdout"
    command=$(sed -n 's/.*run: shoal //p' "$work/report")
    [ -n "$command" ] || fail "the dry run offers no command: $(cat "$work/stderr")"
    # shellcheck disable=SC2086 # its words
    expect 0 "shoal $command" settled shoal "$via" $command
    wait_for 300 "the end of the rescue" rescue_is_over
    wait_for 60 "more load" has_written $((last + 10))
    touch "$work/stop"
    wait "$writer"
    check_load "$first" "$last"
    check_files plain || fail "a replicated file is not back"
    check_files tree || fail "a file of the file system is not back"
    ok "every file that has a copy is readable"
}

all_is_reclaimed() { # N
    shoal "$via" reclaim "$work/$1" >"$work/reclaim.log" 2>&1
    says "$via" 0 '^ok'
}

reclaim_from() { # N
    wait_for 300 "the verdict ok" all_is_reclaimed "$1"
    check_files coded other || fail "a coded file is not back"
    await_healthy "$via" "$members"
    ok "one old disk brings the coded files back"
}

mkdir "$work/in" "$work/load" "$work/other"
for i in $(seq $((members * 8))); do
    random_file "$work/in/$i" $((i % 20 == 0 ? 2200000 : i % 4 == 0 ? 500 : 140000))
    random_file "$work/other/$i" 140000
done
found 1 --arcs "${RESCUE_ARCS:-16}" --host "$(host_of 1)"
for n in $(seq 2 "$members"); do
    join "$n" 1 --host "$(host_of "$n")"
done
await_healthy 1 "$members"
find_root_voters
shoal 1 bucket create tree layout=fs >/dev/null || fail "cannot create a file system"
shoal 1 bucket create coded class=coded >/dev/null || fail "cannot create a coded bucket"
for bucket in plain tree; do
    shoal 1 put -r "$work/in" "$bucket/" >"$work/put.log" 2>&1 || fail "cannot store"
done
shoal 1 put -r "$work/other" coded/ >"$work/put.log" 2>&1 || fail "cannot store"
await_healthy 1 "$members"
refused 1 'nothing needs a rescue' "a healthy swarm is not rescued" shoal 1 abandon --yes

# Two replicas of a name, of which at most one is in the root group.
for i in $(seq 30); do
    replicas=$(stat_json 1 "plain/$i" '.replicas[]')
    one=$(echo "$replicas" | grep -vxF "$voters" | head -n 1)
    [ -z "$one" ] || break
done
lose_and_rescue "$one" "$(echo "$replicas" | grep -vx "$one" | head -n 1)"
! grep -q '^member table' "$work/report" || fail "the root group was rescued needlessly"
launch "$one"
wait_for 60 "the exit of a node that was given up" gone "$(pid_of "$one")"
reclaim_from "$one"

find_root_voters
# shellcheck disable=SC2086 # a list
set -- $voters
lose_and_rescue "$1" "$2"
grep -q '^member table' "$work/report" || fail "the root group had kept its quorum"
reclaim_from "$1"
expect 0 "the member table changes again" shoal "$via" invite
