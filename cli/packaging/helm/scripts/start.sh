#!/bin/sh
# The list of peers is a file and not part of the pod's template, so that scaling needs no rolling update. Such an update
# waits for the new pods, which would in turn wait for a single node with the old list.
set -eu
peers=$(cat /peers/list)
export SHOAL_PEERS="${SHOAL_PEERS-$peers}"
export SHOAL_EXPECT="${SHOAL_EXPECT-$(echo "$peers" | wc -w)}"
if [ -e /secrets/keys ]; then
    export SHOAL_KEYS_FILE="${SHOAL_KEYS_FILE-/secrets/keys}"
fi

# A node that lists only itself admits no other, so it restarts when the list changes.
if [ "$SHOAL_EXPECT" = 1 ]; then
    (
        while [ "$(cat /peers/list)" = "$peers" ]; do
            sleep 2
        done
        echo 'restarting with the new list of peers'
        kill "${$}" # Kubernetes would replace two dollar signs with one.
    ) &
fi
exec shoal serve
