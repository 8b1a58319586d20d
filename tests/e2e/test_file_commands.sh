#!/bin/sh
# What the commands about single files do beside put and get: folders, sums, digests, parts, what is attached.
. "$(dirname "$0")/lib.sh"

shoal() { # COMMAND [ARGUMENT...], at node 1
    command=$1
    shift
    "$SHOAL" "$command" -d "$work/1" "$@"
}

# prints WHAT EXPECTED COMMAND...
prints() {
    what=$1
    printf '%s\n' "$2" >"$work/expected"
    shift 2
    "$@" >"$work/printed" 2>&1 || fail "$what: '$*' fails: $(cat "$work/printed")"
    cmp -s "$work/expected" "$work/printed" || fail "$what: '$*' prints: $(cat "$work/printed")"
    ok "$what"
}

found 1 --arcs 16
cd "$work" || exit 1
random_file large 3000000
printf 'first\n' >first
printf 'second\n' >second

# --- folders --------------------------------------------------------------------------------------------------------

notes() { # PHRASE COMMAND...: it succeeds, and its standard error has the phrase, or is empty without one
    local phrase="$1"
    shift
    expect 0 "$*" "$@"
    if [ -n "$phrase" ]; then
        said_once "$phrase" "$*" "$work/stderr"
    else
        [ ! -s "$work/stderr" ] || fail "$*: $(cat "$work/stderr")"
    fi
}
notes '' shoal ls
shoal put first hints/a || fail "cannot store"
for command in ls du; do
    notes "bucket 'default', which is empty; try 'shoal $command hints/'" shoal $command
    notes "no bucket 'hnits'; " shoal $command hnits/a
    notes "no bucket 'hnits', and no name" shoal $command --json hnits
    notes '' shoal $command hints/none
    notes '' shoal $command hints
done
shoal rm --now hints/a || fail "cannot remove"

for name in default/docs/a default/docs/b default/docs/deep/c default/docs/deep/d default/docs/deep/er/e docs-old top; do
    shoal put first "$name" || fail "cannot store $name"
done
prints "what lies deeper is a folder" "docs-old
default/docs/
top" shoal ls
prints "and has a name to go on with" "default/docs/a
default/docs/b
default/docs/deep/" shoal ls default/docs/
prints "all of it is shown when asked for" "default/docs/deep/c
default/docs/deep/d
default/docs/deep/er/e" shoal ls -r default/docs/deep/
[ "$(shoal ls --json | jq -c '[.[] | [.name, .size]]')" = '[["docs-old",6],["default/docs/",null],["top",6]]' ] ||
    fail "folders in JSON: $(shoal ls --json)"
i=0
while [ $i -lt 700 ]; do
    i=$((i + 1))
    echo "$i"
done >numbers
mkdir many
(cd many && while read -r n; do echo "$n" >"$n"; done <../numbers)
shoal put -r many default/docs/many >/dev/null || fail "cannot store many files"
shoal put first default/docs/z
prints "a folder of more names than a page is one line" "default/docs/a
default/docs/b
default/docs/deep/
default/docs/many/
default/docs/z" shoal ls default/docs/
[ "$(shoal du --json default/docs/ | jq -c 'map([.name, .files])')" = \
    '[["default/docs/deep/",3],["default/docs/many/",700],["default/docs/",706]]' ] || fail "du: $(shoal du default/docs/)"
ok "du adds up each folder"
[ "$(shoal du --json --total default/ | jq -c .)" = "$(shoal du --json default/ | jq -c '.[-1:] | .[0].files += 1')" ] ||
    fail "du --total, which also counts the directory of 'put -r': $(shoal du --total)"
refused 2 'whole bucket' "du --total of a folder" shoal du --total default/docs/
refused 3 'no such bucket' "du --total of a missing bucket" shoal du --total nosuch

# --- content --------------------------------------------------------------------------------------------------------

shoal put second && shoal put large && shoal put first || fail "cannot store"
prints "cat prints one after another" "first
second" shoal cat first second
expect 3 "and says when one is missing" shoal cat first nothing second
prints "but goes on" "first
second" sh -c "'$SHOAL' cat -d '$work/1' first nothing second 2>/dev/null || true"
for file in first large; do
    [ "$(shoal digest $file | cut -d' ' -f1)" = "$(stat_json 1 $file .digest)" ] || fail "the digest of $file differs"
done
[ "$(shoal ls --digest large)" = "$(shoal digest large)" ] || fail "ls --digest: $(shoal ls --digest large)"
ok "the digest of a file here is that of the stored one"

exec 5>redirected
echo before >&5
shoal get first /dev/fd/5 || fail "cannot write to an open descriptor"
exec 5>&-
prints "what the shell opened is written to, not replaced" "before
first" cat redirected

# --- in several attempts --------------------------------------------------------------------------------------------

version=$(stat_json 1 large .version | cut -c 1-8)
head -c 1234567 large >"back.$version.shoal-part"
shoal get --resume large back || fail "cannot go on with a file"
cmp -s large back || fail "what came in two parts is not the file"
[ ! -e "back.$version.shoal-part" ] || fail "the part is still there"
cp large "back.$version.shoal-part"
shoal get --resume large back && cmp -s large back || fail "a part that is all of it is not taken for the file"
head -c 1234567 /dev/zero >"back.$version.shoal-part"
refused 1 "part was changed" "a part of something else is noticed" shoal get --resume large back
[ ! -e "back.$version.shoal-part" ] && cmp -s large back || fail "and is not thrown away, or the old file is gone"
shoal get --resume first back && cmp -s first back || fail "a file that begins cannot be fetched with --resume"
touch back.01234567.shoal-part back.01234567.part bock.01234567.shoal-part
shoal get --resume first back || fail "cannot fetch beside other parts"
[ "$(echo b?ck.*part)" = "back.01234567.part bock.01234567.shoal-part" ] ||
    fail "the part of another version is to go, and nothing else: $(echo b?ck.*part)"
ok "a file comes in several attempts"

# --- what a command prints ------------------------------------------------------------------------------------------

shoal put --stdin-from dump -- sh -c 'echo one; sleep 0.1; echo two' || fail "what a command prints cannot be stored"
prints "what a command prints is stored" "one
two" shoal cat dump
refused 1 'exited with status 3; nothing was stored' "but not when it failed" \
    shoal put --stdin-from dump -- sh -c 'echo half; exit 3'
refused 1 'killed by signal 9' "or was killed" shoal put --stdin-from dump -- sh -c 'echo half; kill -9 $$'
refused 1 'nothing-like-that' "or is not there" shoal put --stdin-from dump -- nothing-like-that
prints "and the last good one stays" "one
two" shoal cat dump

# --- what is attached -----------------------------------------------------------------------------------------------

touch -d '2001-02-03 04:05:06 UTC' first && chmod 640 first
shoal put --meta content-type=text/plain --meta of="$(printf 'J\303\274rgen')" first described || fail "cannot attach"
[ "$(stat_json 1 described '[.mode, .changed, .meta["content-type"], .meta.of] | join(" ")')" = \
    "0640 2001-02-03T04:05:06Z text/plain $(printf 'J\303\274rgen')" ] || fail "stat: $(shoal stat described)"
shoal cp described copied && [ "$(stat_json 1 copied '.meta["content-type"]')" = text/plain ] ||
    fail "a copy has lost what was attached"
refused 2 'KEY=VALUE' "what has no key cannot be attached" shoal put --meta nothing first
refused 2 "'a' twice" "nor one key twice" shoal put --meta a=1 --meta ab=2 --meta a=3 first
refused 2 "'a' twice" "nor one key in two cases" shoal put --meta a=1 --meta A=2 first
refused 2 'not valid UTF-8' "nor a Latin-1 value" shoal put --meta "a=$(printf 'K\366ln')" first
refused 2 'KEY=VALUE' "nor a key with a colon" shoal put --meta dc:title=x first
shoal put --meta Content-Type=Text/X --meta 'Cache-Control: max-age=60' --meta 'a = b' --meta 'c= d' first typed ||
    fail "cannot attach metadata as people type it"
[ "$(stat_json 1 typed '.meta | [.["content-type"], .["cache-control"], .a, .c] | join("|")')" = \
    'Text/X|max-age=60|b| d' ] || fail "stat: $(shoal stat typed)"
shoal rm typed || fail "cannot remove"
refused 2 'more than 2048 bytes' "nor too much" shoal put --meta "x=$(head -c 3000 /dev/zero | tr '\0' x)" first
shoal put first "$(printf 'odd\342\200\256gpj.exe')" || fail "cannot store"
shoal ls --json odd | grep -qF 'odd\u202egpj.exe' || fail "a name that turns its direction: $(shoal ls --json odd)"
ok "metadata, modes and times are kept and shown"

# --- several become one ---------------------------------------------------------------------------------------------

join 2 1
random_file part1 $((3 * 1048576 + 7))
random_file part2 10
: >part3
random_file part4 $((5 * 1048576))
cat part1 part2 part3 part4 >whole
for part in 1 2 3 4; do
    shoal put part$part parts/$part || fail "cannot store a part"
done
shoal compose --meta content-type=text/plain whole parts/1 parts/2 parts/3 parts/4 || fail "cannot compose"
shoal get whole composed && cmp -s whole composed || fail "a composed file is not its parts"
"$SHOAL" get -d "$work/2" --range 3145730-3145750 whole seam || fail "no part of a composed file"
tail -c +3145731 whole | head -c 21 | cmp -s - seam || fail "a range over a seam is something else"
[ "$(stat_json 1 whole '[.size, .composed, .meta["content-type"]] | join(" ")')" = "8388625 true text/plain" ] ||
    fail "stat of a composed file: $(shoal stat whole)"
shoal cp whole whole2 && shoal compose both whole2 parts/3 whole first && shoal mv whole2 moved || fail "cannot go on"
shoal compose --if-absent both first 2>/dev/null && fail "compose --if-absent takes the place of a file"
refused 3 "parts/5" "a part that is not there" shoal compose other parts/1 parts/5
# shellcheck disable=SC2046 # 10001 names
refused 1 "10000" "more parts than there may be" shoal compose other $(yes first | head -n 10001)
refused 3 "no such file" "and nothing comes of it" shoal stat other
shoal rm --now -r parts/ >/dev/null && shoal rm --now whole || fail "cannot remove the parts"
"$SHOAL" get -d "$work/2" moved composed && cmp -s whole composed || fail "a composed file is gone with its parts"
cat whole whole first >both
"$SHOAL" get -d "$work/2" both composed && cmp -s both composed || fail "files composed of composed ones"
head -c 1000 /dev/zero >"rest.$(stat_json 1 moved .version | cut -c 1-8).shoal-part"
shoal get --resume moved rest && cmp -s whole rest || fail "--resume takes a part of a composed file for good"
ok "files become one, which stays when they go"
# shellcheck disable=SC2046 # 700 names
shoal compose counted $(sed 's,^,default/docs/many/,' numbers) && shoal get counted counted && cmp -s numbers counted ||
    fail "many small files do not become one"
[ "$(shoal digest numbers | cut -d' ' -f1)" = "$(stat_json 1 counted .digest)" ] || fail "whose digest is its content's"

head -c 2097152 whole >full
shoal put full full && shoal compose grows full first && shoal compose grows grows first || fail "a file cannot grow"
cat full first first >grown
[ "$(shoal digest grown | cut -d' ' -f1)" = "$(stat_json 1 grows .digest)" ] ||
    fail "after whole MiB the digest is that of the content: $(shoal stat grows)"
mkdir mirror pulled && cp whole mirror/a && cp grown mirror/b
shoal mv moved shoal://mirror/a && shoal mv grows shoal://mirror/b
"$SHOAL" sync -d "$work/2" --back --checksum pulled mirror/ >said && diff -r mirror pulled || fail "sync: $(cat said)"
shoal sync --back pulled mirror/ | grep -q '; 2 unchanged' || fail "composed files are downloaded in every run"
shoal sync --checksum mirror mirror/ | grep -q '^2 stored' || fail "composed files are taken for others"
shoal sync --checksum mirror mirror/ | grep -q '; 2 unchanged' || fail "or stay so"
ok "sync copes with them"

# --- parts of trees -------------------------------------------------------------------------------------------------

mkdir -p tree/src/build tree/build
echo x | tee tree/a.c tree/a.o tree/src/b.c tree/src/b.o tree/src/build/c.c >tree/build/d
shoal put --exclude build --exclude '*.o' -r tree sel/ >/dev/null || fail "cannot store a part of a tree"
prints "a tree is stored but for what is excluded" "sel/a.c
sel/src/
sel/src/b.c" sh -c "'$SHOAL' ls -r -d '$work/1' sel/ | grep -vx sel/"
shoal put --include 'src/*.o' --exclude '*.o' -r tree inc/ >/dev/null || fail "cannot store a part of a tree"
[ "$(shoal ls -r inc/ | grep 'o$')" = inc/src/b.o ] || fail "--include before --exclude: $(shoal ls -r inc/)"
shoal get --exclude src -r sel/ part >/dev/null && [ "$(ls part)" = a.c ] || fail "a part of a tree: $(ls part)"
rm tree/a.c
shoal sync --delete --exclude src tree sel/ >/dev/null || fail "sync"
shoal ls -r sel/ | grep -qx sel/src/b.c || fail "sync --delete removes what is excluded"
! shoal ls -r sel/ | grep -qx sel/a.c || fail "sync --delete leaves what is not"
mkdir -p part/build part/src/build && touch part/build/mine part/src/build/stale
shoal sync --back --delete --exclude ./build part sel/ >/dev/null || fail "sync --back"
[ -e part/build/mine ] && [ ! -e part/src/build ] || fail "./build is to be the one at the top: $(find part)"
for pattern in / ../build a//b a/./b .; do
    refused 2 "matches nothing" "a pattern that protects nothing" shoal sync --back --delete --exclude $pattern part sel/
done
ok "what is excluded is neither stored, nor fetched, nor removed"

# --- a bucket in place of a name ------------------------------------------------------------------------------------

expect 0 "an empty bucket" shoal bucket create unused
notes '' shoal put first source
notes '' shoal put first hints/
for bucket in hints unused; do
    notes "write '$bucket/'" shoal put first $bucket
    notes "write '$bucket/'" shoal cp source $bucket
    notes "write '$bucket/'" shoal compose $bucket source source
    notes '' shoal put first default/$bucket
done
notes "write 'hints/'" shoal mv source hints

# --- many buckets ---------------------------------------------------------------------------------------------------

seq -f many%04g 1010 >buckets
xargs -P 8 -I {} "$SHOAL" put -d "$work/1" first {}/file <buckets >/dev/null || fail "cannot create buckets"
shoal bucket --json ls | jq -r '.[] | select(.name | test("^many[0-9]")) | select(.files == 1).name' | cmp - buckets ||
    fail "a listing of three pages differs"
ok "bucket ls continues over several pages"
