#!/bin/sh
# A restore reports a missing chunk with the node's cause, and deletes nothing. The node first waits for other replicas.
. "$(dirname "$0")/lib.sh"

found 1 --arcs 16
cd "$work" || exit 1
mkdir tree target
random_file tree/large 200000
echo mine | tee target/large >target/extra
shoal 1 put -r tree b/tree/ >said || fail "cannot store the tree"
stop_node 1
rm -r 1/chunks
start 1
expect 1 "the restore fails" shoal 1 sync --back --delete target b/tree/
grep -q '^shoal: get b/tree/large: ' stderr || fail "the node's cause is not shown: $(cat stderr)"
! grep -q 'digest differs' stderr || fail "a missing chunk is reported as a differing digest"
[ "$(cat target/large target/extra | xargs)" = "mine mine" ] || fail "a failed restore replaced or deleted a file"
ok "a missing chunk is reported as such, and the local files stay"
