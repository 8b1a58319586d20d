#!/bin/sh
# Each lint rule is broken once in a small tree of its own, and must say so; and a clean tree must pass them all.
set -u
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=0

# A tree that breaks nothing, as the ground each case stands on.
fresh() {
    rm -rf "$work/tree"
    mkdir -p "$work/tree/crypto" "$work/tree/dht" "$work/tree/node/raft" "$work/tree/tests/unit"
    cp "$here/../../.clang-format" "$work/tree/"
    printf 'int digest(void);\n' >"$work/tree/crypto/digest.h"
    printf '#include "crypto/digest.h"\n\nint digest(void) {\n    return 1; /* strcpy(a, b) in a comment */\n}\n' \
        >"$work/tree/crypto/digest.c"
    printf '#include "crypto/digest.h"\n\nconst char *ring(void);\nconst char *ring(void) {\n    return "gets(";\n}\n' \
        >"$work/tree/dht/ring.c"
}

# expect NAME RESULT SCRIPT [WORDS]: RESULT is pass or refuse; a refusal must print WORDS.
expect() {
    output=$(sh "$here/$3" "$work/tree" 2>&1) && result=pass || result=refuse
    case $result:$output in
    "$2":*"${4:-}"*) ;;
    *)
        echo "lint rule '$1': expected $2 with '${4:-}', got $result:" >&2
        printf '%s\n' "$output" >&2
        failed=1
        ;;
    esac
}

add() {
    printf '%b' "$2" >>"$work/tree/$1"
}

lines() {
    awk -v count="$1" 'BEGIN { for (i = 0; i < count; i++) print "    a++;" }'
}

fresh
for script in format.sh sizes.sh banned.sh includes.sh dialect.sh shell.sh; do
    expect "clean tree" pass "$script"
done

fresh && add dht/ring.c 'int  x( void );\n' && expect "format" refuse format.sh "ring.c"

fresh && { echo 'int f(int a) {'; lines 97; echo '    return a;'; echo '}'; } >"$work/tree/dht/long.c"
expect "100 lines" pass sizes.sh
fresh && { echo 'int f(int a,'; echo '      int b) {'; lines 97; echo '    return a + b;'; echo '}'; } \
    >"$work/tree/dht/long.c"
expect "101 lines" refuse sizes.sh "long.c:1: 101 lines"
fresh && { echo 'struct s {'; lines 100; echo '};'; } >"$work/tree/dht/wide.h" && expect "no function" pass sizes.sh
fresh && lines 1000 >"$work/tree/dht/big.c" && expect "file of 1000 lines" pass sizes.sh
fresh && lines 1001 >"$work/tree/dht/big.c" && expect "file of 1001 lines" refuse sizes.sh "big.c: 1001 lines"

fresh && add dht/ring.c 'void f(char *a) {\n    strcpy(a, "x");\n}\n' && expect "banned" refuse banned.sh "strcpy()"
fresh && add node/raft/r.c 'int f(void) {\n    return time(0);\n}\n' && expect "core" refuse banned.sh "time() is banned"
fresh && add dht/r.c 'int f(void) {\n    return o->time(0);\n}\n' && expect "own pointer" pass banned.sh
fresh && add tests/unit/t.c 'int f(void) {\n    return time(0);\n}\n' && expect "not a core" pass banned.sh
fresh && add dht/ring.c '/* TO''DO: later */\n' && expect "unfinished" refuse banned.sh "unfinished"
fresh && add dht/ring.c '#ifdef TEST\n#endif\n' && expect "test hook" refuse banned.sh "does not know of tests"
fresh && add dht/ring.c '#if defined(__APPLE__)\n#endif\n' && expect "system" refuse banned.sh "only node/system"

fresh && add crypto/digest.c '#include "dht/ring.h"\n' && add dht/ring.h '\n'
expect "upward" refuse includes.sh 'crypto may not include "dht/ring.h"'
fresh && add dht/ring.c '#include "../crypto/digest.h"\n' && expect "path" refuse includes.sh "from the top of the tree"
fresh && add dht/ring.c '#include "ring.h"\n' && add dht/ring.h '\n'
expect "neighbour without its folder" refuse includes.sh "from the top of the tree"
fresh && add crypto/key_internal.h '\n' && add dht/ring.c '#include "crypto/key_internal.h"\n'
expect "private header" refuse includes.sh '"crypto/key_internal.h" is for crypto alone'
fresh && add dht/ring.h '\n' && add dht/ring.c '#include "dht/ring.h"\n'
expect "header that nobody needs" refuse includes.sh "dht/ring.h: only dht includes it"
fresh && add dht/ring.c '#include <uv.h>\n' && expect "foreign" refuse includes.sh "<uv.h> may not be included in dht"
fresh && add node/raft/r.c '#include <sys/socket.h>\n' && expect "world" refuse includes.sh "<sys/socket.h>"
fresh && add crypto/digest.c '#include <sodium.h>\n' && expect "at home" pass includes.sh
fresh && mkdir -p "$work/tree/cli/cmd" "$work/tree/node/wire" && add node/wire/w.h '\n' &&
    add cli/cmd/c.c '#include "node/wire/w.h"\n' && expect "wire" refuse includes.sh "cli/cmd may not include"
fresh && mkdir "$work/tree/node/odd" && add node/odd/o.c '#include <stdio.h>\n'
expect "unknown folder" refuse includes.sh "not in includes.awk"

fresh && add dht/ring.c 'int n = sizeof ring;\n' && expect "sizeof" refuse dialect.sh "sizeof takes parentheses"
fresh && add dht/ring.c 'int f(char *a) {\n    if (a == NULL) {\n' && expect "pointer" refuse dialect.sh "by itself"
fresh && add dht/ring.c 'int f(char *a) {\n    return a != NULL;\n' && expect "pointer as a value" pass dialect.sh
fresh && add dht/ring.c 'x = (struct a *)((char *)b - offsetof(struct a, c));\n' && expect "container" refuse dialect.sh CONTAINER
fresh && add dht/ring.c 'n = sizeof(a) / sizeof(a[0]);\n' && expect "array size" refuse dialect.sh COUNT_OF
fresh && add dht/ring.c '#define NS_PER_MS 1000000\n' && expect "unit" refuse dialect.sh time_units.h
fresh && add dht/ring.c 'struct twin {\n};\n' && add node/raft/r.c 'enum twin {\n};\n'
expect "tag" refuse dialect.sh "twin is defined in dht/ring.c node/raft/r.c"
fresh && mkdir "$work/tree/node/port" "$work/tree/node/uv" "$work/tree/simnet" && add node/port/p.h 'struct net;\n' &&
    add node/uv/n.c 'struct net {\n};\n' && add simnet/n.c 'struct net {\n};\n'
expect "tag of a port" pass dialect.sh

fresh && add tests/new.sh '#!/bin/sh\nrm $1\n' && expect "new script" refuse shell.sh SC2086
fresh && add tests/postinst '#!/bin/sh\nrm $1\n' && expect "script without .sh" refuse shell.sh SC2086
fresh && mkdir "$work/tree/tests/sim" && add tests/sim/seeds.sh '#!/bin/sh\nrm $1\n' && expect "exempt script" pass shell.sh

# expect_global NAME RESULT CODE
expect_global() {
    rm -rf "$work/tree" && mkdir "$work/tree" && printf '%s\n' "$3" >"$work/tree/g.c"
    cc -c -o "$work/tree/g.o" "$work/tree/g.c" && ar rc "$work/tree/libshoal_g.a" "$work/tree/g.o"
    expect "$1" "$2" globals.sh "${4:-}"
}
expect_global "no global" pass 'static const char *const names[] = {"a"}; const char *f(int i) { return names[i]; }'
expect_global "global" refuse 'int counter = 1;' "counter is writable (.data)"
expect_global "zero global" refuse 'int counter;' "counter is writable (.bss)"
expect_global "static" refuse 'int f(void) { static int calls; return calls++; }' "calls"
expect_global "thread-local" refuse '_Thread_local int calls = 3;' "calls"

exit "$failed"
