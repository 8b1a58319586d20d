#!/bin/sh
# sync between folders and swarms, --update, passes over a few paths, and encrypted files in a backup.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1

store() { # NAME TEXT [OPTION...]
    local name=$1 text=$2
    shift 2
    echo "$text" | "$SHOAL" put "$@" - "$name" >/dev/null 2>&1 || fail "cannot store $name"
}

holds() { # NAME TEXT [OPTION...]
    local name=$1 text=$2
    shift 2
    [ "$("$SHOAL" cat "$@" "$name")" = "$text" ] || fail "$name does not hold '$text'"
}

syncs() { # WHAT CONDITION ARGUMENT...: the summary meets the condition
    local what=$1 condition=$2
    shift 2
    expect 0 "$what" "$SHOAL" sync --json "$@"
    jq -e "$condition" stdout >/dev/null || fail "$what: $(cat stdout)"
}

warns() {
    grep -q -- "$1" stderr || fail "no '$1' in: $(cat stderr)"
}

keyless() {
    SHOAL_BUCKET_KEYS=$work/no-keys "$SHOAL" "$@"
}

pass() {
    "$TOOLS/tree_pass" "$SHOAL_DATA" "$@"
}

racing() { # HOOK COMMAND SOURCE TARGET: a whole pass with --update from the other swarm
    env FROM_SWARM=far UPDATE=1 "$1=$2" "$TOOLS/tree_pass" "$SHOAL_DATA" "$3" "$4" ''
}

found 1 --arcs 4 --replicas 1
found 2 --arcs 4 --replicas 1
shoal 2 invite --client --name far --allow admin | "$SHOAL" login --as far >/dev/null || fail "cannot log in"
shoal 2 invite --client --name part --prefix odd/a/ --prefix disk/own/ | "$SHOAL" login --as part >/dev/null || fail "cannot log in"
export SHOAL_DATA="$work/1"

# --- bytes that travel ---

mkdir large && random_file large/file 3145728
syncs "a large file" '.stored == 1' large large
syncs "references within a swarm" '.copied == 1 and .sent == 0' --folders large shared
syncs "content between swarms" '.sent == 3145728' --to-swarm far large large
echo more >>large/file
syncs "it grows" '.stored == 1' large large
syncs "only the missing chunk travels" '.copied == 1 and .sent < 1000' --to-swarm far large large
must_be_same 2 large/file large/file

echo edit | dd of=large/file bs=1 seek=1500000 conv=notrunc status=none
put 2 large/file large/file
syncs "only the missing chunk comes back" '.copied == 1 and .sent == 1048576' --from-swarm far large large
must_be_same 1 large/file large/file
store parts/head head -s far
shoal 2 compose large/file parts/head large/file large/file >/dev/null || fail "cannot compose a file"
syncs "chunks that have moved and repeat" '.copied == 1 and .sent < 1000' --from-swarm far large large
echo head | cat - large/file large/file >expected
must_be_same 1 large/file expected

# --- files that no directory has stored ---

store odd/a 1
store odd/a/b 2
store odd/a//b 3
store odd/../c 4
expect 0 "a composed file" "$SHOAL" compose odd/whole large/file odd/a
syncs "names that are no paths" '.copied == 5' --to-swarm far odd odd
syncs "they are unchanged" '.unchanged == 5' --to-swarm far odd odd
"$SHOAL" rm odd/a/b || fail "cannot remove a file"
store odd/a 1 --meta colour=red
expect 0 "other content of the same size" "$SHOAL" compose odd/whole large/file odd/a//b
syncs "changes that keep the size" '.copied == 2 and .removed == 1' --delete --to-swarm far odd odd
holds odd/a//b 3 -s far
shoal 2 stat odd/a | grep -q red || fail "the metadata has not arrived"

# --- nothing drives a deletion ---

refused 2 'inside the other' "a source inside its target" "$SHOAL" sync --delete --folders odd/a odd
refused 2 'same swarm' "a folder onto itself" "$SHOAL" sync -d 2 --to-swarm far odd odd
refused 2 'same swarm' "two logins to one swarm" "$SHOAL" sync --delete --from-swarm part --to-swarm far odd/a odd
store site/file 1
syncs "nested names in two swarms" '.copied == 1' --to-swarm far site site/first
expect 3 "a missing source" "$SHOAL" sync --delete --folders missing odd
mkdir empty && "$SHOAL" sync empty bare/top >/dev/null || fail "cannot store a directory"
refused 1 'has no files' "a source without files" "$SHOAL" sync --delete --folders bare odd
syncs "a partly listed source" '.removed == 0' --delete --from-swarm part odd odd
warns 'only a part'
mkdir -p tree/in tree/out && seq 20 | (cd tree/in && xargs touch) && echo 1 >tree/out/one
syncs "a tree" '.stored == 21' tree tree
syncs "its copy" '.copied == 21' --folders tree copy
refused 1 'has no files' "a pass over an unmounted directory" pass "$work/empty" tree/ out/one
grep -qx 'failed out/one' stdout || fail "the path is not reported: $(cat stdout)"
refused 1 'has no files' "a pass over an empty folder" pass missing/ "$work/tree" out/one
holds tree/out/one 1

# --- mistakes ---

shoal 2 invite --client --name reader --allow read | "$SHOAL" login --as reader >/dev/null || fail "cannot log in"
refused 1 'only read access' "a target that cannot be written" "$SHOAL" sync --to-swarm reader tree tree
expect 2 "a local directory as a folder" "$SHOAL" sync --to-swarm far "$work/tree" tree
warns 'local directory'
expect 3 "also if it could be a bucket" "$SHOAL" sync --to-swarm far empty tree
warns 'local directory'

# --- passes ---

rm tree/in/1 tree/in/2
for pair in "$work/tree tree/" "tree/ copy/"; do
    expect 0 "a pass that only deletes" pass "${pair% *}" "${pair##* }" in/1
    [ "$(grep -c listed stdout)" = 2 ] || fail "it has listed: $(cat stdout)"
done
expect 3 "the path is gone" "$SHOAL" stat copy/in/1
expect 0 "the others stay" "$SHOAL" stat copy/in/2
long=out/$(printf '%0250d/%0250d/%0250d/%0250d/%0250d' 1 2 3 4 5)
mkdir -p "tree/$long" && echo new >tree/in/new
expect 1 "a pass with a failure" pass "$work/tree" tree/ out in/2 in/new
[ "$(sed -n 's/^failed //p' stdout | xargs)" = "$long in/2" ] || fail "it reports: $(cat stdout)"
expect 0 "its deletion waits" "$SHOAL" stat tree/in/2
holds tree/in/new new

expect 0 "a pass into a directory that has vanished" pass copy/ "$work/vanished" in/3
[ -e vanished/out/one ] || fail "it has restored only its own path"

store slashes//a/b 1
store slashes/c 2
syncs "a name that is restored under another path" '.fetched == 2' --back slashes slashes
expect 0 "a pass that meets it" pass slashes/ "$work/slashes" /a/b a/gone
[ -e slashes/a/b ] || fail "its copy is deleted"

shoal 2 bucket create disk layout=fs >/dev/null && mkdir -p own/thing && : >own/thing/file || fail "cannot create a bucket"
syncs "a client with a part of a file system" '.stored == 1' -s part own disk/own
rm -r own/thing && echo file >own/thing
syncs "its directory becomes a file" '.stored == 1 and .removed == 1' -s part --delete own disk/own
holds disk/own/thing file -s far

store both/name/below 1
syncs "a folder" '.copied == 1' --delete --to-swarm far both disk/both
store both/name 2
refused 1 'a file and a folder of this name' "and a file of its name" "$SHOAL" sync --delete --to-swarm far both disk/both

# --- other content of the same size and time, where digests cannot be compared ---

store_twin() { # TEXT NAME
    echo "$1" >twin && touch -d @1000000000 twin && "$SHOAL" put twin "$2" >/dev/null || fail "cannot store $2"
}

"$SHOAL" sse-key add sse.keys first >/dev/null 2>&1 || fail "cannot create a key"
"$SHOAL" bucket create guarded sse=required >/dev/null || fail "cannot create a bucket"
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
store_twin 2 twins/live/file
syncs "into server-side encryption" '.copied == 1' --folders twins guarded
syncs "equal content stays" '.unchanged == 1' --folders twins guarded
store_twin 3 twins/live/file
syncs "a file that was stored after its copy" '.copied == 1' --folders twins guarded
holds guarded/live/file 3
store_twin 4 twins/live/file
store_twin 5 guarded/live/file
expect 0 "a pass over a folder that has changed" pass twins/ guarded/ live
holds guarded/live/file 4

# --- copies follow the server-side encryption of their source ---

mkdir papers && echo text >papers/file && ln -s file papers/link
syncs "plain files" '.stored == 2' papers papers
syncs "their copies" '.copied == 2' --to-swarm far papers papers
"$SHOAL" bucket create shelf layout=fs >/dev/null || fail "cannot create a file system"
store shelf/file text
expect 0 "a backup of plain text" "$SHOAL" backup plain-backup
for bucket in papers shelf; do
    expect 0 "a default for $bucket" "$SHOAL" bucket set "$bucket" sse=default
done
expect 0 "the same files, encrypted" "$SHOAL" put -r papers papers
syncs "plain copies are replaced" '.copied == 2' --to-swarm far papers papers
"$SHOAL" sse-key add sse.keys second >/dev/null 2>&1 && "$SHOAL" sse-key use sse.keys second >/dev/null ||
    fail "cannot change the key"
expect 0 "old versions would keep the first key" "$SHOAL" rm -r --now guarded/
expect 0 "a new master key" "$SHOAL" sse-key rewrap sse.keys
syncs "the copies get it too" '.copied == 2' --to-swarm far papers papers
syncs "but only once" '.unchanged == 2' --to-swarm far papers papers
sed -i '/first/d' sse.keys
holds papers/file text -s far

# --- a restore does not undo that encryption ---

store shelf/file secret
for bucket in papers shelf; do
    expect 0 "no default for $bucket" "$SHOAL" bucket set "$bucket" sse=off
    refused 1 'would replace.*--to' "plain text in $bucket" "$SHOAL" restore --overwrite plain-backup "$bucket/file"
done
holds shelf/file secret
expect 0 "a backup of ciphertext" "$SHOAL" backup plain-backup
store shelf/file other
store papers/file other
expect 0 "it may replace ciphertext" "$SHOAL" restore --overwrite plain-backup shelf/file papers/file
holds shelf/file secret
holds papers/file text
expect 0 "a removal" "$SHOAL" rm papers/file
expect 0 "a stricter bucket" "$SHOAL" bucket set papers sse=required
refused 1 'sse=required.*--to' "an earlier plain file" "$SHOAL" restore --snapshot 1 plain-backup papers/file
unset SHOAL_S3_SSE_KEYS_FILE

# --- --update ---

mkdir first second && echo new >first/note && echo old >second/note && touch -d '1 hour ago' second/note
syncs "the first machine" '.stored == 1' first team
syncs "an older copy" '.stored == 1' second stale
syncs "--update into a folder" '.stored == 0 and .newer == 1' -u --delete second team
syncs "--update between folders" '.copied == 0 and .newer == 1' -u --folders stale team
syncs "--update into a directory" '.fetched == 0 and .newer == 1' -u --back first stale
syncs "--update replaces an older file" '.copied == 1' -u --folders team stale
holds stale/note new
syncs "without --update" '.stored == 1' second team
warns 'team/note.*--update'

# --- changes during a run ---

store race/file first -s far
expect 0 "a new version during a copy" racing AFTER_OPEN "echo second | '$SHOAL' put -s far - race/file" race/ race/
holds race/file second
expect 0 "and during a download" racing AFTER_OPEN "echo third | '$SHOAL' put -s far - race/file" race/ "$work/race"
syncs "the download does not seem newer" '.fetched == 1' -s far -u --back race race

mkdir brief && echo 1 >brief/kept && echo 22 >brief/old
syncs "two files" '.stored == 2' brief brief
mv brief/old brief/new && touch brief/temporary
expect 0 "files vanish after the listing" \
    env AFTER_LIST='rm brief/temporary; mv brief/new brief/newer' "$TOOLS/tree_pass" 1 "$work/brief" brief/ ''
warns 'temporary: removed during the run'
holds brief/old 22
syncs "a moved file does not count for --max-delete" '.removed == 1' --delete --max-delete 0 brief brief
for target in brief-copy/ "$work/brief-copy"; do
    store brief/temporary text
    expect 0 "a stored file vanishes" env AFTER_LIST="'$SHOAL' rm brief/temporary" "$TOOLS/tree_pass" 1 brief/ "$target" ''
done

mkdir linked edited && echo stored >linked/a && ln linked/a linked/b && touch -d '1 hour ago' edited/b
syncs "hard links" '.stored == 2' -s far linked linked
expect 1 "an edit of a file that is to become a link" racing AFTER_OPEN 'echo edit >edited/b' linked/ "$work/edited"
[ "$(cat edited/a edited/b | xargs)" = 'stored edit' ] || fail "the edit is lost"

put 1 large/file delta/file
echo longer >>large/file
put 2 large/file delta/file
expect 0 "the old copy vanishes before its chunks are read" \
    env FROM_SWARM=far AFTER_OPEN="'$SHOAL' rm --now delta/file" "$TOOLS/tree_pass" 1 delta/ delta/ file
must_be_same 1 delta/file large/file
echo longer >>large/file
put 2 large/file delta/file
expect 0 "so does the source's version" racing AFTER_OPEN \
    "'$SHOAL' rm -s far --now delta/file; echo short | '$SHOAL' put -s far - delta/file" delta/ delta/
holds delta/file short

# --- encrypted buckets ---

"$SHOAL" bucket create private --encrypt >recovery 2>/dev/null || fail "cannot create a bucket"
mkdir -p secret/empty && : >secret/blank && echo text >secret/letter && random_file secret/long 400000
syncs "encrypted files" '.stored == 3' secret private/docs
refused 1 'plain text' "no plain copy by accident" "$SHOAL" sync --folders private/docs plain
refused 1 'plain text' "nor in an existing bucket" "$SHOAL" sync --to-swarm far private disk
refused 1 'plain text' "nor in one that a put has created" "$SHOAL" sync --to-swarm far private odd
expect 0 "a dry run" keyless sync -n --to-swarm far private private
! shoal 2 bucket ls | grep -q private || fail "it has created the bucket"
expect 0 "a copy without the key" keyless sync --to-swarm far private private
chmod 700 secret/blank secret/empty && rm secret/letter
syncs "changes" '.stored == 1' --delete secret private/docs
expect 0 "they follow" keyless sync --json --delete --to-swarm far private private
jq -e '.copied == 1 and .removed == 1 and .unchanged == 1' stdout >/dev/null || fail "$(cat stdout)"
expect 0 "the key opens the copy" "$SHOAL" get -s far -r private/docs opened
diff -r secret opened && [ "$(stat -c %a opened/blank opened/empty | xargs)" = '700 700' ] || fail "the copy differs"

shoal 2 bucket create hidden --encrypt >/dev/null 2>&1 || fail "cannot create a bucket"
store hidden/file 1 -s far
refused 1 'same key' "a pass over ciphertext whose target was removed" \
    env FROM_SWARM=far KEEP_ENCRYPTED=1 AFTER_LIST="'$SHOAL' bucket rm hidden" "$TOOLS/tree_pass" 1 hidden/ hidden/ ''
! "$SHOAL" bucket ls | grep -q hidden || fail "a plain bucket has the ciphertext"

expect 0 "a backup" "$SHOAL" backup backup
expect 0 "its plain names" "$SHOAL" restore --list backup 'private/docs/lo*'
grep -q ' 400000 .* private/docs/long$' stdout || fail "it lists: $(cat stdout)"
"$SHOAL" rm --now private/docs/long || fail "cannot remove a file"
expect 0 "one file by its name" "$SHOAL" restore backup private/docs/long
must_be_same 1 private/docs/long secret/long
refused 1 'plain text' "not into a plain bucket" "$SHOAL" restore --to-folder plain backup private/docs/long
expect 3 "not without the key" keyless restore --to restored backup private/docs/long
warns 'private.key'
mkdir -p no-keys && install -m 600 recovery no-keys/private.key
expect 0 "with only the recovery key" keyless restore --to restored backup private/docs/long
cmp restored/private/docs/long secret/long || fail "it is not decrypted"

stop_node 1
expect 5 "an unreachable source" "$SHOAL" sync --delete --to-swarm far odd odd
holds odd/a 1 -s far
