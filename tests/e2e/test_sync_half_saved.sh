#!/bin/sh
# A single one-way run keeps the copy of a file that a program is writing anew. The tests of --watch have the same cases.
# shellcheck shell=dash source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"

found 1 --arcs 4
mkdir in
seq 10000 >complete
for name in dump log foreign; do cp complete "in/$name"; done
expect 0 "a first copy" shoal 1 sync in in/

exec 3>in/dump
echo half >&3
echo new >in/other
refused 1 'in/dump: it has shrunk' "a half-saved file fails" shoal 1 sync in in/
expect 0 "its copy stays" same 1 in/dump complete
expect 0 "other files are stored" same 1 in/other in/other
expect 0 "a pattern leaves it out" shoal 1 sync --exclude dump in in/
exec 3>&-
expect 0 "a run right after the save" shoal 1 sync in in/
expect 0 "stores it" same 1 in/dump in/dump

mv in/log in/log.1
exec 3>in/log
echo first >&3
expect 0 "a rotated log need not wait" shoal 1 sync in in/
expect 0 "and is stored" same 1 in/log in/log
exec 3>&-

[ "$(id -u)" -eq 0 ] || skip 'only root can give a file to another user; the other checks have passed'
without_leases() {
    setpriv --bounding-set -all "$SHOAL" sync -d 1 in in/
}
chown 12345 in/foreign
background writer sh -c 'while echo line; do sleep 0.1; done >in/foreign'
wait_for 30 "the writer begins" grep -q line in/foreign
refused 1 'in/foreign: it has shrunk' "a file with an unknown writer keeps changing" without_leases
expect 0 "its copy stays" same 1 in/foreign complete
stop_node writer
echo short >in/foreign
expect 0 "a run right after its save" without_leases
expect 0 "stores it" same 1 in/foreign in/foreign
