#!/bin/sh
# A job is a program: the files that it replaces keep one version for an hour, and not the 30 days of a command.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

count_old() { # NAME
    shoal 1 ls --versions "$1" | grep -c ' kept '
}

found 1 --arcs 4
start_agent ant -d "$work/1" --address 127.0.0.1
for text in good bad worse; do
    sleep 1.1 # A command skips a version that has lived for under a second.
    expect 0 "a job stores '$text'" shoal 1 run --out docs/by-job -- sh -c "echo $text >docs/by-job"
    echo "$text" | put 1 - docs/by-command >/dev/null || fail "cannot store a file"
done
[ "$(count_old docs/by-command)" = 2 ] || fail "a command has not kept both versions"
[ "$(count_old docs/by-job)" = 1 ] || fail "jobs have not kept exactly one version"
ok "jobs keep one old version"
