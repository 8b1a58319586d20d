#!/bin/sh
# The rules of buckets and the records of services that release 0.9.0 has stored keep their meaning.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

is_passing() {
    shoal 1 service --json ls kept | jq -e '.[0].state == "passing"' >/dev/null
}

export IS_REPAIRED=1 # The stored check reads this variable.
unpack "$compat/${FIXTURE_SET:-0.9.0}/rules.tar.xz"
start_unpacked
shoal 1 bucket --json stat published | jq -e '.public and .expire_days == 7' >/dev/null || fail "the bucket's rules differ"
expect 0 "the settings recognize their own rules" shoal 1 bucket set published public=no expire=never
shoal 1 bucket --json stat published | jq -e '[.rules[].kind] == ["blocks"]' >/dev/null || fail "a rule stays"
ok "public= and expire="

shoal 1 service ls gone 2>&1 | grep -q '127.0.0.1:1 at ' || fail "the automatic removal is forgotten"
wait_for 60 "the node checks the instance again" is_passing
expect 0 "the instance is deregistered" shoal 1 service deregister kept 127.0.0.1:1
ok "the records of services"
