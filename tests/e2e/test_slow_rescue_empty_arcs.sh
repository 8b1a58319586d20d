#!/bin/sh
# With one replica, a rescue in place starts arcs empty. It names the lost files, and fencing tokens keep rising (I15).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

token_of() { # LOCK
    shoal 1 lock "$1" -- printenv SHOAL_FENCE
}

is_named() { # NAME
    cat "$work/1.log" "$work/2.log" | grep -q "knows a version of $1\$" || shoal 1 lost | grep -q " $1\$"
}

has_ended() {
    cat "$work/1.log" "$work/2.log" | grep -q 'the rescue is complete'
}

swarm 3 --arcs 16 --replicas 1
random_file "$work/file" 20000000 # some of its 20 chunks survive, and with them a reference for each name
put 1 "$work/file" docs/0 >/dev/null || fail "cannot store"
for i in $(seq 16); do
    shoal 1 cp docs/0 "docs/$i" >/dev/null || fail "cannot copy"
    token_of "lock$i" >"$work/token$i" || fail "cannot lock"
done
for i in $(seq 30); do # They lie on more arcs than two nodes hold.
    shoal 1 bucket create "tree$i" layout=fs || fail "cannot create a file system"
    echo text | shoal 1 put - "tree$i/file" || fail "cannot store"
done
expect 0 "a backup" shoal 1 backup "$work/backup"
kill_nodes 3

wait_for 60 "the outage" says 1 5 "^unavailable"
refused 5 'incomplete, so keep all old disks' "reclaim knows no lost chunk yet" shoal 1 reclaim "$work/3"
expect 0 "the rescue" settled shoal 1 abandon --yes 3
grep -q 'starts empty' "$work/stdout" || fail "the report has no empty arc: $(cat "$work/stdout")"
grep -q 'shoal key review' "$work/stdout" || fail "the report does not mention the S3 keys"
run shoal 1 lost
wait_for 120 "the end of the rescue" has_ended
grep -q 'is incomplete' "$work/stderr" || shoal 1 lost | diff - "$work/stdout" ||
    fail "an early list is partial: $(cat "$work/stderr")"
for i in $(seq 16); do
    is_named "docs/$i" || same 1 "docs/$i" "$work/file" || fail "docs/$i is lost without a report"
    [ "$(token_of "lock$i")" -gt "$(cat "$work/token$i")" ] || fail "the token of lock$i has not risen"
done
ok "every loss is named, and every token has risen"

mv "$work/3/chunks" "$work/shoal-chunks"
rm -r "$work/3"
refused 1 "^shoal: $work/backup/packs: not a data directory" "a wrong path" shoal 1 reclaim "$work/backup/packs"
expect 0 "the old disk has the chunks, without its SSD" shoal 1 reclaim "$work/shoal-chunks"
wait_for 120 "the verdict ok" says 1 0 '^ok'

expect 7 "a lost file system does not stop a backup" shoal 1 backup --keep 1 "$work/backup"
bucket=$(sed -n "s/.*'shoal bucket rm \(tree[0-9]*\)'.*/\1/p" "$work/stderr" | head -n 1)
[ -n "$bucket" ] || fail "the backup names no lost file system: $(cat "$work/stderr")"
refused 3 'shoal bucket rm' "a listing gives the same remedy" shoal 1 ls "$bucket/"
expect 0 "its removal" shoal 1 bucket rm "$bucket"
expect 0 "its restore" shoal 1 restore --snapshot 1 "$work/backup" "$bucket"
[ "$(shoal 1 cat "$bucket/file")" = text ] || fail "$bucket/file is not restored"
