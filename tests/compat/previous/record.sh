# run.sh appends this to the lib.sh of the previous release. It records each failure, and goes on after an expected one,
# which would otherwise hide the rest of its script.
# shellcheck shell=dash

# Prints the failed tests that pytest or unittest has reported since the previous call of fail, and any interruption.
failed_python_tests() {
    tac "$PREVIOUS_TREE/output" | sed -nE '/^FAIL  /q; s/^(FAILED|ERROR) ([^ ]+\.py.*)/\2/p; s/^(FAIL|ERROR): //p; /^!!!/p'
}

fail() {
    local checks
    checks=$(failed_python_tests)
    [ -n "$checks" ] || checks=$(printf '%s' "$*" | tr '\n' ' ')
    printf 'FAIL  %s\n' "$*"
    printf '%s\n' "$checks" >>"$PREVIOUS_TREE/failed"
    if printf '%s\n' "$checks" | grep -qvFf "$PREVIOUS_TREE/expected"; then
        exit 1
    fi
}
