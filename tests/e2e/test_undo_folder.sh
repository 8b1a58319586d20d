#!/bin/sh
# undo -r restores one removal, and never a file that another removal has taken.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config" SHOAL_DATA="$work/1"
found 1 --arcs 8
cd "$work" || exit 1
mkdir -p site/css
for file in index.html css/main.css password; do
    echo "$file" >"site/$file"
done

must() {
    run "$SHOAL" "$@"
    [ "$status" -eq 0 ] || fail "$*: $(cat stderr)"
}

elsewhere() { # as on another machine, which has no notes
    XDG_STATE_HOME="$work/other-state" must "$@"
}

typed() { # ARGUMENT...: in a terminal, which gets the closing line
    python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$SHOAL" "$@" </dev/null | tr -d '\r' >stderr
}

advice() {
    sed -n 's/.*: shoal //p' stderr
}

has() { # WHAT FILE...
    local what=$1 found
    shift
    found=$("$SHOAL" ls -r "$folder" 2>/dev/null | grep -v '/$' | sed "s|^$folder||" | xargs)
    [ "$found" = "$*" ] || fail "$folder: $what: it has '$found'"
    ok "$folder: $what"
}

begin() { # FOLDER
    folder=$1
    must put -r site/ "$folder"
}

must bucket create files layout=fs
must bucket create versioned versioning=enabled
must bucket create --encrypt sealed
for bucket in flat files versioned sealed; do
    begin "$bucket/printed/"
    must rm "${folder}password"
    typed rm -r "$folder"
    printed=$(advice)
    must put site/password "${folder}later"
    must rm "${folder}later"
    eval "must $printed"
    has "the printed command restores only its removal" css/main.css index.html
    grep -q 'other removals stay removed (2)' stderr || fail "the others are not counted: $(cat stderr)"
    must rm "${folder}index.html"
    eval "refused 3 'has been undone' 'it works once' \"\$SHOAL\" $printed"

    begin "$bucket/bare/"
    must rm "${folder}password"
    must rm -r "$folder"
    must undo -rn "$folder"
    has "a dry run restores nothing"
    must undo -r "$folder"
    has "a bare undo -r restores the last removal" css/main.css index.html
    must undo -r "$folder"
    has "and no other when it is repeated" css/main.css index.html
    eval "must $(advice)"
    [ "$(cat stdout)" = "restore ${folder}password" ] || fail "the note leads to: $(cat stdout)"
    must undo -r --since '1h ago' "$folder"
    has "--since restores earlier removals" css/main.css index.html password
    must get -r "$folder" "back-$bucket"
    diff -r site "back-$bucket" || fail "the tree has changed"
done

begin flat/filtered/
typed rm -r --only '*.css' "$folder"
printed=$(advice)
must rm -r "$folder"
eval "must $printed"
has "an earlier removal is undone without the later one" css/main.css
must undo -r "$folder"
has "which can still be undone" css/main.css index.html password

begin flat/again/
must rm -r "$folder"
must put site/password "${folder}index.html"
must undo -r "$folder"
must_be_same 1 "${folder}index.html" site/password
ok "a file that was stored since stays"

begin flat/elsewhere/
must rm "${folder}password"
sleep 1
typed rm -r --only index.html "$folder"
printed=$(advice)
eval "refused 3 'another user or machine' 'the id is local' env XDG_STATE_HOME=\"\$work/other-state\" \"\$SHOAL\" $printed"
eval "elsewhere $(advice)"
[ "$(cat stdout)" = "restore ${folder}index.html" ] || fail "the error leads to: $(cat stdout)"
elsewhere undo -r "$folder"
has "without a note, a pause separates the removals" css/main.css index.html

begin flat/synced/
must rm "${folder}password"
sleep 1
mkdir less && cp -a site/css less/
must sync --delete less/ "$folder"
must undo -r "$folder"
must undo -r "$folder"
has "the removals of a sync are undone without an earlier one" css/main.css index.html

begin flat/homeless/
XDG_STATE_HOME=/dev/null typed rm -r "$folder"
has "rm -r needs no state directory"
eval "must $(advice)"
has "its advice then only lists"
grep -q '^restore ' stdout || fail "nothing is listed: $(cat stdout stderr)"

begin flat/secret/
must rm -r "$folder"
must rm --now "$folder"
grep -q "were not removed: use 'shoal rm -r --now'" stderr || fail "it seems to have erased the files: $(cat stderr)"
must rm -r --now "$folder"
refused 3 "" "an undo after the advised command" "$SHOAL" undo -r --since @0 "$folder"
ok "rm --now of a folder's own entry tells how to erase its removed files"

begin flat/letters/
must rm -r "$folder"
must undo "$folder"
grep -q "are not restored: use 'shoal undo -r'" stderr || fail "it seems to have restored the files: $(cat stderr)"
must undo -r "$folder"
[ "$("$SHOAL" ls -r "$folder" | grep -vc '/$')" -gt 0 ] || fail "the advised command restores no file"
ok "undo of a folder's own entry tells how to restore its files"
