#!/bin/sh
# A check of e2e/lib.sh fails its test wherever it runs.
set -eu
lib=$(dirname "$0")/../../e2e/lib.sh

ends_with() { # STATUS SCRIPT
    status=0
    output=$(SHOAL=true sh -c ". \"\$0\"; $2" "$lib" 2>&1) || status=$?
    case $1:$status:$output in
    0:0:* | 77:77:* | 1:1:*'FAIL  the check'*) return 0 ;;
    esac
    echo "FAIL  '$2' has ended with status $status: $output"
    exit 1
}

ends_with 0 'echo | expect 0 "the check" true'
ends_with 77 'skip "a reason"'
ends_with 1 'fail "the check"'
ends_with 1 'echo | expect 0 "the check" false; true'
ends_with 1 "value=\$(fail 'the check'); true"
ends_with 1 '(fail "the check") >/dev/null & wait'
ends_with 1 'at_end() (fail "the check")'
ends_with 1 '(fail "the check"); skip "a reason"'
ends_with 1 'while sleep 0.1; do :; done & fail "the check"'
