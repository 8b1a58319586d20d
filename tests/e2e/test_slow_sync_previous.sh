#!/bin/sh
# The bases of the previous release serve this one without a transfer, and the reverse. Machines of both share a folder.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
need_previous
idle='.stored + .fetched + .removed + .trashed + .sent == 0 and .conflicts == []'

old_syncs() { # WHAT STATUS CONDITION DIRECTORY [OPTION...]
    local current="$SHOAL"
    SHOAL=$old
    syncs "$@"
    SHOAL=$current
}

found 1 --arcs 4 --replicas 1
folder=docs/family/
mkdir -p a/kept a/zip
for i in $(seq 6); do echo "the text $i" >"a/kept/$i"; done
for i in $(seq 20); do echo "part $i" >"a/zip/$i"; done
random_file a/kept/film 2000000
old_syncs "an old machine stores" 0 '.stored == 27' a
old_syncs "another fetches" 0 '.fetched == 27' b
old_syncs "and a third" 0 '.fetched == 27' c
syncs "an upgrade copies nothing" 0 "$idle" a
background c "$SHOAL" sync -d 1 --two-way --watch c
logs c 'whole tree: 0 copied'
stop c
holds "all are ok" has_machines 'length == 3 and all(.state == "ok")'

background b "$old" sync -d 1 --two-way --watch b
background c "$SHOAL" sync -d 1 --two-way --watch c
echo from-b >b/kept/2
echo from-c >c/kept/3
mv c/kept/film c/film
rm b/kept/4
wait_for 90 "watchers of both releases agree" diff -rq -x .shoal-sync b c >/dev/null
stop b c
syncs "a single run follows them" 0 '.fetched == 3 and .conflicts == []' a

must bucket set docs size=1
rm -r a/zip
exec 3>a/kept/1
syncs "a base gets a half-saved file, and a confirmation that it owes" 1 '.removed == 20 and .failed == 1' a --allow-empty
echo 'the text 1' >&3
exec 3>&-
must bucket set docs size=1GiB
old_syncs "the old release reads that base" 0 '.fetched + .removed == 0 and .conflicts == []' a
syncs "and keeps its rows" 0 "$idle" a
old_syncs "an old machine follows the late confirmation" 0 '.trashed == 20' b

log_in_as ben
expect 0 "a new machine stores its login in its record" "$SHOAL" sync -s ben --two-way d "$folder"
must client revoke ben
"$old" sync -d 1 --status --json >machines.json
holds "the old release does not read that" jq -e 'any(.directory == "d" and .problems.login == 1)' machines.json >/dev/null

mkdir project
echo one >project/file
for night in $(seq 12); do "$old" sync -q -d 1 project "nightly/$night/" || fail "the old release fails"; done
expect 0 "a one-way base serves too" shoal 1 sync --json project nightly/12/
holds "but it stores a file" jq -e '.stored == 0' stdout >/dev/null
expect 0 "the next night" shoal 1 sync project nightly/13/
expect 0 "removes the old release's surplus bases" [ "$(find "$XDG_STATE_HOME" -name '*.base' | wc -l)" -eq 8 ]
expect 0 "and that release reads the new one" "$old" sync -d 1 project nightly/13/
holds "with a warning" [ ! -s stderr ]
