#!/bin/sh
# hardening.sh PROGRAM COMPILE_COMMANDS: what a fault in memory meets in the program: nothing that can be written to is
# executed, addresses are not known ahead, tables of functions cannot be overwritten, stacks and copies are checked.
set -u
program=$1
commands=$2
failed=0

wants() { # WHAT COMMAND...
    what=$1
    shift
    "$@" >/dev/null || {
        echo "$program: $what"
        failed=1
    }
}
elf() { # OPTION PATTERN
    readelf --wide "$1" "$program" | grep -E "$2"
}
elf_lacks() {
    ! elf "$@"
}
compiled() { # FLAG: everything of the program is
    ! grep '"command"' "$commands" | grep -E '/(crypto|dht|node|cli)/' | grep -vF -- "$1"
}

command -v readelf >/dev/null || {
    echo "readelf is not installed"
    exit 1
}
wants "is not position-independent" elf -h 'Type: +DYN'
wants "is a library and no program" elf -l 'INTERP'
wants "has no part that becomes read-only once it is linked" elf -l 'GNU_RELRO'
wants "links functions late, so their table stays writable" elf -d 'BIND_NOW|FLAGS_1.*NOW'
wants "has something that can be written and executed" elf_lacks -l '(LOAD|GNU_STACK).* RWE'
wants "has no canaries on its stacks" elf -s ' __stack_chk_fail'
# Only what is installed is compiled with these.
if grep -q -- '-O3' "$commands"; then
    wants "does not check copies into buffers" elf -s ' __(mem|str|sn?printf|vsn?printf|fprintf|read)[a-z]*_chk'
    wants "was compiled in part without stack-clash protection" compiled -fstack-clash-protection
    wants "was compiled in part with the absolute paths of its sources" compiled -ffile-prefix-map=
    case $(uname -m) in
    x86_64) wants "was compiled in part without control-flow protection" compiled -fcf-protection=full ;;
    aarch64) wants "was compiled in part without branch protection" compiled -mbranch-protection=standard ;;
    esac
fi
exit "$failed"
