#!/bin/sh
# Made node.tar.xz, with SHOAL set to release 0.9.0: one node that is held at protocol 9, where an idle arc does not save its
# time. In June 2025 it stored files under object lock: for a day in the bucket "expired", and for 99 years in "locked".
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

cat >"$work/earlier" <<END
#!/bin/sh
LD_PRELOAD='$(faketime now printenv LD_PRELOAD)' FAKETIME=-$(($(date +%s) - $(date -d 2025-06-01 +%s))) \\
FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 exec "$SHOAL" "\$@"
END
chmod +x "$work/earlier"

tar -xJf "$compat/0.3.0/founded.tar.xz" -C "$work" --no-same-owner
mv "$work/founded" "$work/1"
SHOAL=$work/earlier
start 1 --upgrade hold --capacity 1GB
expect 0 'a bucket with short locks' shoal 1 bucket create expired object-lock=compliance:1d
expect 0 'one with long locks' shoal 1 bucket create locked object-lock=compliance:99y
for name in $(seq -f expired/%g 16) $(seq -f locked/%g 16); do
    echo "$name" | put 1 - "$name" >/dev/null || fail "cannot store $name"
done
refused 1 'object lock' 'a short lock holds' shoal 1 rm --now expired/1
stop_node 1
pack "$compat/object-lock-9/node.tar.xz" 1

SHOAL=$new
start 1
upgrade_shows 1 '.active == 9' || fail 'the swarm is upgraded'
expect 0 'at that protocol, the short locks have expired by now' shoal 1 rm -r --now expired/
