#!/bin/sh
# Fails if a pod from $RELEASE-$REPLICAS upwards is a member of the swarm. $DOMAIN completes the name of a pod.
# $SHRINKS is also false where Helm cannot look up the present pods.
set -eu
last=63 # a list of peers has at most 64 names

get() { # ORDINAL PATH
    timeout 10 wget -q -Y off -O - "http://$RELEASE-$1.$DOMAIN:3903/$2"
}

# Prints the pods that are still members. Fails unless that pod has a quorum and reports on all of them.
members_seen_by() { # ORDINAL
    get "$1" readyz >/dev/null || return 1
    for ordinal in $(seq "$REPLICAS" $last); do
        is_member=$(get "$1" "member/$RELEASE-$ordinal") || return 1
        [ "$is_member" = no ] || echo "$RELEASE-$ordinal"
    done
}

for source in $(seq 0 $((REPLICAS - 1))); do
    members=$(members_seen_by "$source") || continue
    [ -n "$members" ] || exit 0
    echo "replicas=$REPLICAS would stop nodes that hold data; first run:"
    for member in $members; do
        echo "  kubectl -n $NAMESPACE exec $RELEASE-$source -- shoal drain $member"
    done
    exit 1
done

# An upgrade that removes no pod may be the repair of a swarm that is down. A missing name counts only if the name
# server responds, which it does with NXDOMAIN.
lacks_pod() { # ORDINAL
    get "$1" healthz 2>&1 | grep -q 'bad address' && nslookup "$RELEASE-no-such-pod" 2>&1 | grep -q NXDOMAIN
}

if [ "$SHRINKS" = false ] && lacks_pod "$REPLICAS"; then
    exit 0
fi
echo "no ready pod confirms that the pods from $RELEASE-$REPLICAS upwards are drained; keep them, or use --no-hooks"
exit 1
