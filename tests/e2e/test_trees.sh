#!/bin/sh
# Directories as a whole: stored, fetched, removed, and kept alike, with modes, times and links.
. "$(dirname "$0")/lib.sh"

swarm 3
src=$work/src
mkdir -p "$src/deep/er" "$src/empty" "$work/elsewhere"
i=0
while [ $i -lt 300 ]; do
    i=$((i + 1))
    echo "$i" >"$src/deep/$i"
done
random_file "$src/deep/er/large" 3000000
: >"$src/nothing"
echo spaces >"$src/with spaces, and \"quotes\""
ln -s ../nothing "$src/deep/link"
ln -s /nowhere "$src/broken"
chmod 600 "$src/nothing"
chmod 750 "$src/deep/er"
touch -d '2001-02-03 04:05:06.789 UTC' "$src/deep/1" "$src/empty"
touch -h -d '1969-12-31 23:59:58.5 UTC' "$src/broken"

# alike DIRECTORY: it is as the source, to the modes and times
alike() {
    diff -r --no-dereference "$src" "$1" >"$work/diff" || fail "what came back is not what was stored: $(head -3 "$work/diff")"
    (cd "$src" && find . -mindepth 1 -printf '%p %y %m %T@ %l\n' | sort) >"$work/a"
    (cd "$1" && find . -mindepth 1 -printf '%p %y %m %T@ %l\n' | sort) >"$work/b"
    cmp -s "$work/a" "$work/b" || fail "modes, times or links differ: $(diff "$work/a" "$work/b" | head -4)"
}

# tells TEXT COMMAND...: its output has the text
tells() {
    text=$1
    shift
    "$@" >"$work/said" 2>&1 || fail "'$*' fails: $(cat "$work/said")"
    grep -qF -- "$text" "$work/said" || fail "'$*' does not say '$text', but: $(cat "$work/said")"
}

"$SHOAL" put -d "$work/1" -r "$src" tree/ >"$work/said" || fail "a directory cannot be stored"
"$SHOAL" get -d "$work/2" -r tree/ "$work/back" >"$work/said" || fail "a directory cannot be fetched"
alike "$work/back"
ok "a directory comes back as it was, with modes, times and links"

tells "0 stored" "$SHOAL" sync -d "$work/3" "$src" tree/
tells "0 stored" "$SHOAL" sync -d "$work/3" --checksum "$src" tree/
echo changed >"$src/deep/7"
rm "$src/deep/8"
tells "store tree/deep/7" "$SHOAL" sync -d "$work/3" --dry-run "$src" tree/
tells "1 stored" "$SHOAL" sync -d "$work/3" --delete "$src" tree/
"$SHOAL" ls -d "$work/1" -r tree/ | grep -qx tree/deep/8 && fail "sync --delete leaves what is gone here"
tells "1 removed" "$SHOAL" sync -d "$work/1" --back --delete "$work/back" tree/
alike "$work/back"
ok "sync sends what has changed, either way, and nothing else"

cp -a "$src" "$work/turned"
rm -r "$work/turned/deep/er" "$work/turned/deep/9"
echo x >"$work/turned/deep/er"
mkdir "$work/turned/deep/9"
echo y >"$work/turned/deep/9/y"
"$SHOAL" sync -d "$work/2" --delete "$work/turned" turned/ >"$work/said" || fail "sync"
rm -r "$work/turned" && cp -a "$src" "$work/turned"
expect 1 "what has become a file or a directory needs --delete" "$SHOAL" sync -d "$work/2" "$work/turned" turned/
grep -q "deep/9: .*a folder of this name" "$work/stderr" && grep -q "deep/er: .*a file of this name" "$work/stderr" ||
    fail "sync does not name what is in the way: $(cat "$work/stderr")"
"$SHOAL" sync -d "$work/2" --delete "$work/turned" turned/ >"$work/said" || fail "sync"
"$SHOAL" get -d "$work/1" -r turned/ "$work/turned.back" >"$work/said" || fail "a file became a directory: $(cat "$work/said")"
alike "$work/turned.back"
mv "$work/turned/deep/er" "$work/outside" && ln -s "$work/outside" "$work/turned/deep/er"
tells "1 removed" "$SHOAL" sync -d "$work/2" --delete "$work/turned" turned/
[ "$("$SHOAL" ls -d "$work/1" -r turned/deep/er)" = turned/deep/er ] || fail "a directory stays beside the link in its place"
ok "files become directories, and directories files or links"
refused 1 'Not a directory' "a file is no directory, and nothing is removed for its sake" \
    "$SHOAL" sync -d "$work/1" --delete "$src/nothing" tree/
"$SHOAL" get -d "$work/2" -r tree/ "$work/still" >"$work/said" || fail "what was stored is gone"
alike "$work/still"

# --- other names ----------------------------------------------------------------------------------------------------

refused 2 'give -r' "a folder is no file to copy" "$SHOAL" cp -d "$work/1" tree/deep/ tree/nothing
refused 2 'give -r' "or to move" "$SHOAL" mv -d "$work/1" tree/deep/ other/
refused 2 'give -r' "or to fetch" "$SHOAL" get -d "$work/1" tree/deep/ "$work/folder"
refused 2 'whole name' "or to compose" "$SHOAL" compose -d "$work/1" tree/deep/ tree/nothing
refused 2 'inside the other' "it goes neither into itself" "$SHOAL" cp -d "$work/1" -r tree/ tree/deep/
refused 2 'inside the other' "nor onto what holds it" "$SHOAL" mv -d "$work/1" -r tree/deep/ tree/
refused 3 'nothing below' "and one that is not there is no success" "$SHOAL" cp -d "$work/1" -r tree/missing/ other/
files=$(find "$src" ! -type d | wc -l)
tells "$files copied" "$SHOAL" cp -d "$work/1" -r tree/ default/
tells "$files moved" "$SHOAL" mv -d "$work/2" -r default/ moved/there/
expect 1 "a name that is taken is an error" "$SHOAL" mv -d "$work/2" --if-absent -r moved/there/deep/er/ tree/deep/er/
"$SHOAL" cp -d "$work/1" -r tree/deep/er/ moved/there/deep/er/ >"$work/said" || fail "files are not replaced"
"$SHOAL" get -d "$work/3" -r moved/there/ "$work/moved" >"$work/said" || fail "what was moved cannot be fetched"
alike "$work/moved"
tells "1 moved" "$SHOAL" mv -d "$work/3" -r moved/there/deep/er/ bucket/
left=$("$SHOAL" ls -d "$work/1" -r default/ && "$SHOAL" ls -d "$work/1" -r moved/there/deep/er/) || fail "ls"
[ -z "$left" ] && [ "$("$SHOAL" ls -d "$work/1" -r bucket/)" = bucket/large ] || fail "mv -r leaves $left"
tells "0 moved" "$SHOAL" mv -d "$work/2" --if-absent -r moved/there/empty/ tree/empty/
expect 3 "a directory that is there already takes the place of one that moves" "$SHOAL" stat -d "$work/1" moved/there/empty/
ok "a tree is copied and moved by its names"

# --- modes and times ------------------------------------------------------------------------------------------------

umask 022
shown() { # FILE: its mode and year
    find "$1" -maxdepth 0 -printf '%m %TY'
}
mkdir -m 700 "$work/private"
echo key >"$work/private/key" && chmod 600 "$work/private/key"
echo tool >"$work/private/tool" && chmod 4755 "$work/private/tool"
ln -s key "$work/private/link"
mkfifo "$work/private/pipe"
touch -d 2001-06-01 "$work/private/key" "$work/private"
tells "1 left out" "$SHOAL" put -d "$work/1" --meta owner=me -r "$work/private" modes/private/
tells "owner" "$SHOAL" stat -d "$work/2" modes/private/key
echo piped | "$SHOAL" put -d "$work/1" - modes/private/piped
tells "4 fetched" "$SHOAL" get -d "$work/2" -r modes/private/ "$work/private.back"
[ "$(shown "$work/private.back")" = "700 2001" ] || fail "a private directory comes back as $(shown "$work/private.back")"
tells "0 fetched" "$SHOAL" sync -d "$work/2" --back "$work/private.back" modes/private/
get 3 modes/private/key "$work/key" && [ "$(shown "$work/key")" = "600 2001" ] || fail "one file loses its mode or time"
"$SHOAL" get -d "$work/3" --no-metadata modes/private/key "$work/plain.key"
tells "4 fetched" "$SHOAL" get -d "$work/2" --no-metadata -r modes/private/ "$work/plain"
for file in plain.key plain/key; do
    [ -n "$(find "$work/$file" -perm 644 -newer "$work/key")" ] || fail "--no-metadata gives $(shown "$work/$file")"
done
[ -L "$work/plain/link" ] || fail "--no-metadata makes a file of a link"
tells "0 fetched" "$SHOAL" sync -d "$work/2" --back --no-metadata "$work/plain" modes/private/
ok "modes and times are restored unless --no-metadata, and sync --back comes to rest"
[ "$(stat_json 1 modes/private/link .type)" = link ] || fail "stat does not tell a link from a file"

# Root writes in any directory, unless it gives that right up.
as_owner() {
    [ "$(id -u)" -ne 0 ] || set -- setpriv --bounding-set -dac_override "$@"
    "$@"
}
at_end() {
    chmod -R u+w "$work"
}
mkdir -p "$work/locked/stays" "$work/locked/goes"
touch "$work/locked/stays/old" "$work/locked/goes/old"
chmod -R a-w "$work/locked"
tells "2 stored" "$SHOAL" sync -d "$work/1" "$work/locked" modes/locked/
tells "2 fetched" as_owner "$SHOAL" get -d "$work/1" -r modes/locked/ "$work/locked.back"
chmod -R u+w "$work/locked" && rm -r "$work/locked/goes" && mv "$work/locked/stays/old" "$work/locked/stays/new"
chmod -R a-w "$work/locked/stays" && touch "$work/locked/top"
tells "2 removed" "$SHOAL" sync -d "$work/1" --delete "$work/locked" modes/locked/
tells "2 fetched, 0 B; 0 unchanged; 2 removed" \
    as_owner "$SHOAL" sync -d "$work/1" --back --delete "$work/locked.back" modes/locked/
diff -r "$work/locked" "$work/locked.back" && [ -z "$(find "$work/locked.back" -type d -perm -u+w)" ] ||
    fail "read-only directories are not as they were stored"
ok "read-only directories are brought up to date, and stay read-only"
refused 1 'No such file' "a directory that is missing" "$SHOAL" put -d "$work/1" -r "$work/missing" tree/

# The limit on the size of a file ends the command by a signal, in the middle of the large one.
(ulimit -c 0 && ulimit -f 1000 && "$SHOAL" get -d "$work/1" -r tree/deep/er/ "$work/killed" || exit) 2>/dev/null
[ "$(kill -l $?)" = XFSZ ] || fail "get -r is not ended by the limit"
if [ "${FORMS:-linux}" = linux ]; then
    [ -z "$(ls -A "$work/killed")" ] || fail "get -r that is killed leaves $(ls -A "$work/killed")"
else # POSIX cannot create a file without a name.
    [ -z "$(ls "$work/killed")" ] && [ -n "$(ls -A "$work/killed")" ] || fail "get -r that is killed leaves no hidden file"
fi
for directory in killed whole; do
    shoal 1 get -r --no-owners tree/deep/er/ "$work/$directory" >/dev/null || fail "get -r"
done
[ "$(stat -c '%a %y' "$work/killed")" = "$(stat -c '%a %y' "$work/whole")" ] || fail "its repetition leaves the top directory unfinished"
diff -r "$work/killed" "$work/whole" || fail "its repetition leaves a temporary file"
ok "get -r that is killed and repeated leaves no part of a file"

# --- what is no file, or leads out ----------------------------------------------------------------------------------

echo evil | "$SHOAL" put -d "$work/1" - "bad/../../elsewhere/evil"
ln -s "$work/elsewhere" "$work/out"
mkdir "$work/bad"
ln -s "$work/elsewhere" "$work/bad/way"
echo evil | "$SHOAL" put -d "$work/1" - bad/way/evil
"$SHOAL" get -d "$work/1" -r bad/ "$work/bad" >"$work/said" 2>&1 && fail "names that lead out of the directory pass"
[ -z "$(ls "$work/elsewhere")" ] || fail "a file was written outside of the directory"
[ "$(grep -c 'outside of' "$work/said")" -eq 2 ] || fail "what would lie outside is not named: $(cat "$work/said")"
ok "neither names nor links lead out of the directory that is written to"

stop_node 2
printf '#!/bin/sh\nulimit -n 128 && exec "%s" "$@"\n' "$SHOAL" >"$work/limited" && chmod +x "$work/limited"
program=$SHOAL SHOAL=$work/limited
start 2
SHOAL=$program
await_healthy 1 3
tells "stored" "$SHOAL" put -d "$work/2" -r "$src" few/
tells "fetched" "$work/limited" get -d "$work/1" -r few/ "$work/few"
ok "with few file descriptors, in the node or in the command, fewer files are in flight"

# --- a node dies meanwhile ------------------------------------------------------------------------------------------

"$SHOAL" sync -d "$work/1" "$src" again/ >"$work/said" 2>&1 &
syncing=$!
sleep 0.2
kill_nodes 3
wait $syncing || fail "a directory cannot be stored while one of three nodes dies: $(cat "$work/said")"
"$SHOAL" get -d "$work/2" -r again/ "$work/again" >"$work/said" 2>&1 || fail "or not fetched: $(cat "$work/said")"
alike "$work/again"
tells "removed" "$SHOAL" rm -d "$work/1" -r again/
[ -z "$("$SHOAL" ls -d "$work/2" again/)" ] || fail "rm -r leaves something"
ok "so it does when a node dies meanwhile; and all of it is removed at once"
