#!/bin/sh
# A bucket is removed and created as another kind through one node, while other nodes have its earlier kind in their caches.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

cd "$work" || exit 1
export SHOAL_BUCKET_KEYS="$work/no-keys"
echo harmless >harmless
mkdir tree
for n in $(seq 20); do
    echo "MARKER $n" >"tree/$n"
done
yes MARKER | head -c 200000 >tree/large
swarm 3 --arcs 4

put 2 harmless private/first >/dev/null || fail 'a put into an ordinary bucket'
shoal 2 rm --now private/first || fail 'a removal'
SHOAL_BUCKET_KEYS=$work/keys shoal 1 bucket create --encrypt private >/dev/null 2>&1 || fail 'an encrypted bucket'
for file in tree/*; do
    run put 2 "$file" "private/$file"
    [ "$status" -ne 0 ] || fail "a put of $file without the key was acknowledged"
    grep -q 'key is missing' stderr || fail "the refusal: $(cat stderr)"
done
ok 'every put without the key is refused'

for n in 1 2 3; do
    stop_node "$n"
done
tar -cSf disks.tar 1 2 3 || fail 'reading the directories'
grep -q harmless disks.tar || fail 'the search does not find stored text'
! grep -q MARKER disks.tar || fail 'plain text has reached a disk'
ok 'no journal holds their text'
