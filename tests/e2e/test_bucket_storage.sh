#!/bin/sh
# The storage policy of a bucket: its settings, compression on real nodes, and backup and restore.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

policy_is() { # N BUCKET 'CLASS AFTER_SECONDS COMPRESS'
    found=$(shoal "$1" bucket --json stat "$2" | jq -r '"\(.class) \(.after_seconds) \(.compress)"')
    [ "$found" = "$3" ] || fail "bucket $2 has the policy '$found' instead of '$3'"
}

swarm 3 --arcs 4

# --- settings -------------------------------------------------------------------------------------------------------

expect 0 "a bucket" shoal 1 bucket create cold
policy_is 2 cold 'replicated 0 none'
refused 2 'give replicated or coded' "an unknown class" shoal 1 bucket set cold class=glacier
refused 2 'give zstd or none' "an unknown compression" shoal 1 bucket set cold compress=lz4
refused 2 'such as 12h' "a delay without a unit" shoal 1 bucket set cold class=coded after=5
refused 2 'after= needs class=coded' "a delay alone" shoal 1 bucket set cold after=1h size=1GB
[ "$(shoal 1 bucket --json stat cold | jq .size_max)" = 0 ] || fail "a refused command changed the quota"
expect 0 "a coded bucket" shoal 1 bucket set cold class=coded after=7d
grep -q "rescue' needs 2 of the 3 disks" "$work/stderr" || fail "no warning about coded data"
expect 0 "compression" shoal 2 bucket set cold compress=zstd
expect 0 "a quota" shoal 3 bucket set cold size=1GB
policy_is 1 cold 'coded 604800 zstd'
shoal 1 bucket stat cold | grep -q '^class     coded, after 7' || fail "stat does not show the class"
[ "$(shoal 1 bucket --json ls | jq -r '.[0].class')" = coded ] || fail "ls does not show the class"
expect 0 "back to replicas" shoal 1 bucket set cold class=replicated
policy_is 3 cold 'replicated 0 zstd'
expect 0 "its removal" shoal 1 bucket rm cold
expect 0 "the same name again" shoal 1 bucket create cold
policy_is 2 cold 'replicated 0 none'
ok "each setting changes only itself, and ends with its bucket"
