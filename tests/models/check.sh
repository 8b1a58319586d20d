#!/bin/sh
# check.sh MODEL: verifies a model with Spin, and requires a violation when any one of its rules is removed.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
model=$here/$1.pml
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

fail() {
    cat output
    echo "FAIL  $*"
    exit 1
}

# -E: a process may block for ever, as it does when its node fails.
verify() { # RULE-NUMBER
    WITHOUT=$1 ./pan -E -n -w22 >output
}

spin -a "$model" >output || fail "spin rejects the model"
cc -O1 -w -DSAFETY -DBFS -DNOREDUCE -DMEMLIM=1024 -o pan pan.c

verify 0
grep -q 'errors: 0$' output || fail "the model violates its invariant"
! grep -Eq 'not completed|too small' output || fail "the search is incomplete"
echo "ok    all rules: $(awk '/states, stored/ { print $1 }' output) states"

grep '^#define RULE_' "$model" >rules
while read -r _ rule number functions; do
    verify "$number"
    grep -q 'assertion violated' output || fail "the model holds without $rule"
    ! grep -q 'invalid array index' output || fail "the model exceeds its bounds without $rule"
    for name in $(echo "$functions" | sed 's/rule [0-9]://; s/[^a-z_]/ /g'); do
        grep -rq "^[a-z].*[ *]$name(" "$here/../../node" "$here/../../cli/lib" || fail "$rule names $name, which is no function of the node or the client"
    done
    echo "ok    violated without $rule"
done <rules
