#!/bin/sh
# Every command that copies or compares a tree obeys .shoalignore.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
export SHOAL_DATA="$work/1"

begin() { # NAME
    folder=docs/$1/
    rm -rf src dst
    mkdir -p src/Private/old src/app/build
    printf '%s\n' 'Private/' '*.key' '!public.key' >src/.shoalignore
    echo /build >src/app/.shoalignore
    for path in a b build public.key app/main Private/diary Private/old/letter app/tls.key app/build/out; do
        echo "$path" >"src/$path"
    done
}
shared='.shoalignore a app/.shoalignore app/main b build public.key'

stored() { # FOLDER
    shoal 1 ls -r --json "$1" | jq -r '.[].name' | grep -v '/$' | cut -d/ -f3- | sort | xargs
}

files() { # DIRECTORY
    find "$1" -type f -printf '%P\n' | sort | xargs
}

is() { # WHAT FOUND EXPECTED
    [ "$2" = "$3" ] || fail "$1: '$2', not '$3'"
}

ignores() { # COUNT WHAT ARGUMENT...
    local count="$1" what="$2"
    shift 2
    must "$@" --json
    is "$what" "$(jq .ignored stdout)" "$count"
    ok "$what"
}

has_stored() { # NAME
    shoal 1 stat "$1" >/dev/null 2>&1
}

found 1 --arcs 4

begin sync
ignores 4 'sync obeys the rules of each directory' sync src "$folder"
is sync "$(stored "$folder")" "$shared"
must sync src "$folder"
is 'the summary' "$(cat stdout stderr | grep -v 'warning: .*cop')" '0 stored, 0 B; 7 unchanged; 4 ignored'
ignores 2 'a file that an option excludes does not count' sync --exclude Private src "$folder"
must check src "$folder"
is check "$(cat stdout)" '7 equal, 0 missing, 0 different, 0 unchecked, 4 ignored'
holds 'check warns before a user deletes the directory' grep -q 'may exist only in src.*--no-ignore' stderr
expect 1 'check --no-ignore lists the files' "$SHOAL" check --no-ignore src "$folder"
holds 'check lists the diary' grep -q 'missing.*Private/diary' stdout
must sync --include Private/diary src "$folder"
must sync --include '*/' --include '*' --exclude 'app/*' src "$folder"
must put -r --include '*/' --include '*.key' --exclude '*' src "$folder"
is '--include takes no ignored path back' "$(stored "$folder")" "$shared"
must sync --no-ignore --only Private/diary src "$folder"
rm -r src/Private
ignores 3 'sync --delete keeps an ignored stored file' sync --delete src "$folder"
holds 'the stored file stays' has_stored "${folder}Private/diary"
rm src/.shoalignore src/app/tls.key
ignores 2 'also if only the folder has the rules' sync --delete src "$folder"
holds 'the stored rules stay' has_stored "$folder.shoalignore"
holds 'the stored file stays' has_stored "${folder}Private/diary"
echo '*.tmp' >src/.shoalignore
ignores 1 'new rules of the source replace them' sync --delete src "$folder"
is 'the end of a rule' "$(stored "$folder")" "$shared"

begin put
ignores 4 'put -r obeys them' put -r src "$folder"
is 'put -r' "$(stored "$folder")" "$shared"
must cp -r ./src docs/cp/
is 'cp -r' "$(stored docs/cp/)" "$shared"
mkdir plain
echo key >plain/tls.key
must put -r src plain docs/both/
holds 'the rules of one tree do not concern the next' has_stored docs/both/plain/tls.key
ignores 4 'so does a two-way sync' sync --two-way src docs/two-way/
echo /b >src/.shoal-sync/ignore
ignores 5 "the rules of a two-way sync's own machine count too" put -r src docs/own/

begin whole
ignores 0 '--no-ignore stores everything' put -r --no-ignore src "$folder"
ignores 4 'get -r obeys stored rules' get -r "$folder" dst
is 'get -r' "$(files dst)" "$shared"
ignores 0 '--no-ignore fetches everything' get -r --no-ignore "$folder" dst
holds 'the tree is whole' diff -r src dst
ignores 4 'cp -r obeys stored rules' cp -r "$folder" docs/copy/
is 'cp -r' "$(stored docs/copy/)" "$shared"
ignores 4 'so does sync --folders' sync --delete --folders "$folder" docs/folders/
is 'sync --folders' "$(stored docs/folders/)" "$shared"
ignores 0 'mv -r keeps ignored files with their rules' mv -r "$folder" docs/moved/
is 'mv -r' "$(stored docs/moved/)" "$(files src)"
is 'the old folder' "$(stored "$folder")" ''

begin back
must sync src "$folder"
cp -a src dst
ignores 4 'sync --back --delete keeps ignored files' sync --back --delete src "$folder"
holds 'the tree is unchanged' diff -r src dst
must rm "$folder.shoalignore" "${folder}app/.shoalignore"
echo theirs | put 1 - "${folder}app/tls.key"
ignores 4 'also if only the directory has the rules' sync --back --delete src "$folder"
ignores 4 'which stay for the next run' sync --back --delete src "$folder"
echo '*.tmp' | put 1 - "$folder.shoalignore"
must get -r "$folder" src
holds 'get -r names the rules that stay' grep -q 'shoalignore: not replaced.*delete it' stderr
holds 'foreign rules uncover nothing' diff -r src dst
printf '%s\n' '*.tmp' 'Private/' '*.key' '!public.key' '*.iso' | put 1 - "$folder.shoalignore"
must sync --back src "$folder"
holds 'rules that ignore more arrive' grep -q iso src/.shoalignore
echo '*.tmp' | put 1 - "$folder.shoalignore"
rm src/.shoalignore
must sync --back src "$folder"
is 'the remedy' "$(cat src/.shoalignore)" '*.tmp'
must rm -r "${folder}app/"
rm -r src/app/build
must sync --back --delete --no-hold src "$folder"
holds 'rules go with their directory if they cover nothing' test ! -e src/app
ok "a directory's own rules stay"

stops() { # PHRASE WHAT
    refused 1 "$1" "$2" "$SHOAL" put -r src "$folder"
    refused 1 "$1" "$2: sync" "$SHOAL" sync src "$folder"
    refused 1 "$1" "$2: sync --back" "$SHOAL" sync --back --delete src docs/put/
    refused 1 "$1" "$2: check" "$SHOAL" check src docs/put/
    holds "$2: nothing is deleted" test -e src/Private/diary
    is "$2" "$(stored "$folder")" ''
    rm -r src/.shoalignore
}

begin bad
printf 'a\n../Private\n' >src/.shoalignore
stops 'src/.shoalignore:2: ' 'a pattern outside the tree'
printf 'a\nb\n(?i)private\n' >src/.shoalignore
stops 'src/.shoalignore:3: ' "Syncthing's flag"
printf '#include more\n' >src/.shoalignore
stops 'src/.shoalignore:1: ' 'an included file'
printf 'a\nP\0r\0i\0v\0a\0t\0e\0\r\0\n\0' >src/.shoalignore
stops 'src/.shoalignore: .*line 2' 'mixed encodings'
seq 20000 >src/.shoalignore
stops 'larger than 64 KiB' 'a large file'
ln -s ../rules src/.shoalignore
stops 'symbolic link' 'a link'
mkdir src/.shoalignore
stops 'not a regular file' 'a directory'
printf '\377\376P\0r\0i\0v\0a\0t\0e\0\r\0\n\0' >src/.shoalignore
ignores 3 'UTF-16 with CRLF works' sync src "$folder"
echo ../x >src/app/.shoalignore
refused 1 'src/app/.shoalignore:1: ' 'a nested file is checked too' "$SHOAL" sync src "$folder"
must sync --no-ignore src "$folder"
mkdir -p dst/app
echo mine >dst/app/x
must sync --back --delete --no-hold dst "$folder"
holds 'a stored mistake is named' grep -q "${folder}app/.shoalignore:1: " stderr
holds 'it stops only the deletions, and stays in the folder' test -e dst/app/main -a -e dst/app/x -a ! -e dst/app/.shoalignore
ignores 0 'the remedy fetches the tree' get -r --no-ignore "$folder" dst
echo /build >src/app/.shoalignore
ignores 3 'a corrected file replaces the stored one' sync --delete src "$folder"

begin similar
echo b >src/.shoalignore
must sync --exclude Private src docs/extra/
printf '%s\n' '*.key' 'private/' >src/.shoalignore
doubt="src/.shoalignore:2: it does not protect 'Private'"
refused 1 "$doubt" 'a line in another case stops put -r' "$SHOAL" put -r src "$folder"
refused 1 "$doubt" 'and sync' "$SHOAL" sync src "$folder"
refused 1 "$doubt" 'and a deletion' "$SHOAL" sync --back --delete --no-hold src docs/extra/
printf 'a\n\357\274\260rivate\n' >src/.shoalignore
refused 1 "$doubt" 'so does a full-width letter' "$SHOAL" sync src "$folder"
mv src/.shoalignore src/.shoalignore.txt
misnamed='src/.shoalignore.txt: .*rename it to .shoalignore'
refused 1 "$misnamed" "Notepad's name stops sync" "$SHOAL" sync --only diary src "$folder"
refused 1 "$misnamed" 'and a deletion' "$SHOAL" sync --back --delete --no-hold src docs/extra/
is 'doubtful rules' "$(stored "$folder")" ''
holds 'nothing is deleted' test -e src/Private/diary
printf '%s\n' 'Private/' '*.key' '[A-C]' >src/.shoalignore
refused 1 "$misnamed" 'also beside other rules' "$SHOAL" sync src "$folder"
rm src/.shoalignore.txt
echo upper >src/OTHER.KEY
ignores 5 'a line with an effect or with brackets means its case' sync src "$folder"
must get -r "$folder" dst
must sync --back --delete dst "$folder"
holds 'stored paths raise no doubt' test -e dst/OTHER.KEY
printf '%s\n' 'private/' '!Private/' >src/.shoalignore
ignores 1 "a line with '!' ends the doubt" sync src "$folder"

begin later
echo secret/ >>src/.shoalignore
mirror later src "$folder"
mkdir Secret
echo plan >Secret/plan
mv Secret src
logs later "shoalignore:4: it does not protect 'Secret'"
is 'a mirror stops at a new path' "$(stored "$folder")" "$shared"
echo '!Secret/' >>src/.shoalignore
wait_for 90 'the path that is not private' has_stored "${folder}Secret/plan"
stop later

begin watch
mirror up src "$folder"
holds 'a mirror counts the files' grep -q '4 ignored' up.log
mkdir -p dst/uploads
echo uploads >dst/uploads/photo
echo '*' >dst/uploads/.shoalignore
mirror down --back dst "$folder"
echo more | tee src/Private/more src/app/build/more src/app/more.key >src/app/marker
wait_for 90 'the marker' test -e dst/app/marker
is 'a mirror' "$(stored "$folder")" '.shoalignore a app/.shoalignore app/main app/marker b build public.key'
echo key | put 1 - "${folder}app/build/foreign"
echo marker | put 1 - "${folder}app/second"
wait_for 90 'the second marker' test -e dst/app/second
holds 'a mirror obeys stored rules' test ! -e dst/app/build -a -e dst/uploads/photo
echo ../x >>src/.shoalignore
logs up 'shoalignore:4: '
holds 'a mistake uncovers nothing' test -z "$(stored "$folder" | grep Private)"
echo '*.key' >src/.shoalignore
wait_for 90 'an uncovered file' has_stored "${folder}Private/diary"
stop up down
ok 'mirrors follow the rules'
