#!/bin/sh
# A pending loss, a bookmark and a member's reported space keep their layouts and their meanings.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

is_review_due() {
    [ "$(status_json 2 'any(.verdict.reasons[]; .name == "review")')" = true ]
}

unpack "$compat/protocol-13/nodes.tar.xz"
local_rows | diff -u "$compat/protocol-13/nodes.local" - || fail "the local rows differ"
start_unpacked
[ "$(shoal 2 cat docs/numbers)" = "$(seq 10000)" ] || fail "the content differs"
expect 7 "the loss is pending" shoal 2 lost --record
grep -q '^event   rollback, ' "$work/stdout" || fail "the record has: $(cat "$work/stdout")"
wait_for 30 "the reminder to review access" is_review_due
expect 0 "its acceptance" shoal 2 lost --accept
grep -q 'warning: nodes have run from old copies' "$work/stderr" || fail "the reminder ends unseen"
expect 0 "the counter has not fallen" shoal 2 backup "$work/backup"
expect 0 "the record is empty" shoal 2 lost --record
stop_unpacked

unpack "$compat/protocol-13/nodes.tar.xz"
start_unpacked
wait_for 30 "the reminder to review access" is_review_due
expect 0 "the review" shoal 2 key review --yes
! is_review_due || fail "the reminder outlasts the review"
refused 7 'rolled back' "a later bookmark reveals a rollback" shoal 2 backup "$work/later"
wait_for 30 "another rollback needs another review" is_review_due
