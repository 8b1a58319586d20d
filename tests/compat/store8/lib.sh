# Shared by make.sh and tests/e2e/test_slow_compat_store8.sh.
# shellcheck shell=dash disable=SC2034 # Variables are shared with those scripts.
# The first and the last file fill the two files of chunks that are never indexed.
NAMES='plain/first packed/file coded/file plain/file plain/last'

content_of() { # NAME
    case $1 in
    plain/first | plain/last) seq -f "$1 %0999990g" 10 ;;
    *) seq -f "$1 %0999990g" 2 ;;
    esac
}
