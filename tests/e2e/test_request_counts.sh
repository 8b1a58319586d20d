#!/bin/sh
# Counts the requests of the common commands, because each one can cost a round trip between sites. Several files in
# one put must give the same output, status and stored result as one put for each.
. "$(dirname "$0")/lib.sh"

found 1 --arcs 4
cd "$work" || exit 1
export SHOAL_DATA="$work/1"

counters() { # prints "OPERATION COUNT"
    "$SHOAL" metrics | awk -F '"' '/^shoal_operations_total/ && $2 != "metrics" { sub(/.* /, "", $NF); print $2, $NF }'
}
sends() { # 'OPERATION=COUNT ...' ARGUMENT...
    wanted=$1
    shift
    counters >before
    "$SHOAL" "$@" >said 2>&1 || fail "shoal $*: $(cat said)"
    got=$(counters | awk '{ n[$1] += FILENAME == "before" ? -$2 : $2 } END { for (o in n) if (n[o]) print o "=" n[o] }' \
        before - | sort | xargs)
    # An optional lookup may time out on a busy machine, and the requests after it are then left out.
    echo "$got" | awk -v RS='[ \n]' -F = -v most="$wanted" '
        BEGIN { for (i = split(most, w, /[ =]/); i > 0; i -= 2) limit[w[i - 1]] = w[i] }
        NF < 2 || $2 > limit[$1] + 0 { exit 1 }' || fail "shoal $* sends '$got', and may send '$wanted'"
}

has_read_services() { # a node does that as its own client, after its start
    counters | grep -q '^keys [1-9]'
}
wait_for 60 "the node's own requests" has_read_services

mkdir tree
for i in $(seq 10 39); do
    echo "$i" >"tree/$i"
done
head -c 2500000 /dev/urandom >large
for bucket in "flat" "files layout=fs"; do
    # shellcheck disable=SC2086 # a name and a setting
    "$SHOAL" bucket create $bucket >said || fail "bucket create $bucket"
done

for bucket in implicit flat files; do
    sends put=1 put tree/10 "$bucket/small"
    sends put=1 put large "$bucket/large"
    sends put=1 put --if-absent tree/10 "$bucket/new"
    sends put=1 put - "$bucket/small" <tree/11
done
sends "buckets=1 put=30" put tree/* flat/named/
sends "bucket_key=1 entries=1 put=31" put -r tree flat/tree/
sends "entries=1 health=1" sync tree flat/tree/ # nothing waits for the second
sends "entries=1 get=30" get -r flat/tree/ back
sends get=1 get flat/small small
sends get=1 cat flat/large
sends stat=1 stat flat/small
sends "entries=1" ls flat/
sends "copy=1 stat=2" cp flat/small flat/copy
sends "buckets=1 copy=1 stat=2" mv flat/copy flat/moved
sends rm=1 rm flat/moved
sends transact=1 kv put space key value
sends keys=1 kv get space key
ok "the common commands send no more requests than they need"

without_versions() {
    sed 's/"version": *"[0-9a-f]*"//g; s/"modified[a-z_]*": *[^,]*,//g; s/together/apart/g'
}
same_as_apart() { # FOLDER OPTION FILE...
    folder=$1 option=$2 first=0
    shift 2
    for file; do
        "$SHOAL" put --json "$option" "$file" "apart/$folder/"
        code=$?
        [ "$first" -ne 0 ] || first=$code
    done >apart 2>&1
    "$SHOAL" put --json "$option" "$@" "together/$folder/" >together 2>&1
    code=$?
    [ "$code" -eq "$first" ] || fail "the status is $code, not $first"
    for bucket in apart together; do
        "$SHOAL" ls -r --json "$bucket/$folder/" | cat "$bucket" - | without_versions >"$bucket.all"
    done
    diff apart.all together.all || fail "one put of several files differs"
}
ln -s tree/10 link
: >empty
same_as_apart a --meta=colour=red tree/?5 link empty
same_as_apart a --if-absent tree/1* missing tree/2* tree /dev/null tree/3*
[ "$code" -eq 4 ] || fail "the status is $code, not that of the first failure"
ok "several files give the same output, status and result"

"$SHOAL" bucket create limited files=5 >said || fail "bucket create"
"$SHOAL" put tree/* limited/ 2>said && fail "30 files fit a quota of 5"
[ "$("$SHOAL" ls limited/ | wc -l)" -le 6 ] || fail "several files have passed a quota together"
ok "a quota holds"
