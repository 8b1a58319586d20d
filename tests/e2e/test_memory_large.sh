#!/bin/sh
# Each large allocation that a request causes, also on a peer, fails in turn. No node may end, and the command
# must give the right result or report the shortage.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
[ -z "${SANITIZE:-}" ] || skip "a sanitizer has an allocator of its own"

countdown=$work/countdown
program=$SHOAL
SHOAL=$work/preloaded
cat >"$SHOAL" <<END
#!/bin/sh
[ "\$1" != node ] || export FAIL_MALLOC_LARGE='$countdown' LD_PRELOAD='$TOOLS/libfail_malloc.so'
exec '$program' "\$@"
END
chmod +x "$SHOAL"
found 1 --arcs 2
nodes=1

# sweep COMMAND [ARGUMENT...]: a run that succeeds must print what a run without a failure has printed. The
# characters in $ignored are left out of the comparison, because revisions and versions change with each run.
sweep() {
    local spared=0 refusals=0 node
    shoal 1 "$@" >"$work/stdout" || fail "$1 $2: fails with enough memory"
    tr -d "$ignored" <"$work/stdout" >"$work/wanted"
    while :; do
        "$before"
        head -c "$spared" /dev/zero >"$work/next" && mv "$work/next" "$countdown"
        run shoal 1 "$@"
        rm "$countdown" 2>/dev/null && [ "$status" -eq 0 ] && break
        for node in $nodes; do
            running "$(pid_of "$node")" || fail "$1 $2: large allocation $spared ended node $node"
        done
        if [ "$status" -eq 0 ]; then
            tr -d "$ignored" <"$work/stdout" | cmp -s - "$work/wanted" || fail "$1 $2: wrong result after allocation $spared"
        else
            said_once 'memory|outcome (is )?unknown|closed the connection' "$1 $2: allocation $spared" "$work/stderr"
            refusals=$((refusals + 1))
        fi
        spared=$((spared + 1))
    done
    [ "$spared" -gt 0 ] || fail "$1 $2: made no large allocation"
    ok "$1 $2: $spared large allocations failed, and $refusals requests were refused"
}

random_file "$work/small" 30000
random_file "$work/large" 1200000
shoal 1 bucket create coded class=coded >/dev/null 2>&1 || fail "creating a coded bucket"
put 1 "$work/small" b/small >/dev/null || fail "storing a small file"
put 1 "$work/large" coded/large >/dev/null || fail "storing a large file"
value=$(head -c 30000 /dev/zero | tr '\0' v)
jq -n --arg v "$value" '{then: [{space: "s", get: "k"}, {space: "t", put: "k", value: $v}]}' >"$work/txn"

before=: ignored=
sweep ls b/
sweep get b/small -
sweep get coded/large -
ignored=0-9
sweep du --stored coded/
sweep bucket ls
sweep bucket set b class=replicated
sweep kv put s k "$value"
sweep kv ls s
sweep space ls
sweep txn "$work/txn"
ignored='\0-\377'
sweep put "$work/small" b/small
sweep put "$work/large" coded/large
sweep compose coded/both b/small coded/large

join 2 1
join 3 1
nodes='1 2 3'
await_healthy 1 3
fresh() { # Content that the swarm has already would not be sent.
    random_file "$work/medium" 300000
}
fresh
before=fresh
sweep put "$work/medium" coded/medium
before=: ignored=
sweep get coded/medium -

must_be_same 2 coded/medium "$work/medium"
cat "$work/small" "$work/large" >"$work/both"
must_be_same 2 b/small "$work/small"
must_be_same 2 coded/large "$work/large"
must_be_same 2 coded/both "$work/both"
ok "the files are intact"
