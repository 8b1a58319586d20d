#!/bin/sh
# Ignore rules as people save them. Rules that cannot be used publish nothing, delete nothing, and can be corrected.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"

is_stored() { # PATH
    shoal 1 stat "$folder$1" >/dev/null 2>&1
}

has_stored_rules() { # FILE
    shoal 1 cat "$folder.shoalignore" | cmp -s - "$1"
}

is_private() {
    ! shoal 1 ls -r "$folder" | grep -q -e diary -e conflict || fail "$folder: stored: $(shoal 1 ls -r "$folder")"
}

stops() { # DIRECTORY MESSAGE
    refused 1 "$2" "$folder: $1 stops" shoal 1 sync --two-way "$1" "$folder"
    is_private
}

# Both machines have the rules and a diary.
begin() { # NAME
    folder=plain/$1/
    rm -rf a b c
    mkdir -p a/Private b/Private c/Private
    cp clean a/.shoalignore
    echo letter >a/letter
    echo a photo >a/photo
    for directory in a b c; do echo "$directory" >"$directory/Private/diary"; done
    for directory in a b; do must sync --two-way "$directory" "$folder"; done
}

watcher() { # DIRECTORY
    background "$1" "$SHOAL" sync -d 1 --two-way --watch "$1" "$folder"
    logs "$1" 'whole tree'
}

found 1 --arcs 4
must bucket create plain versions=100 keep=30d
echo Private/ >clean
printf 'Private/\n*.iso\n' >corrected
{ cat clean && printf '*.iso\r\n' | iconv -t UTF-16LE; } >appended
printf 'Private/\nK\366ln/\n' >latin1
iconv -t UTF-16LE clean >unmarked
{ iconv -t UTF-16 clean && printf 'Videos\r\n'; } >narrow
{ cat clean && yes '# a comment' | head -n 6000; } >large
{ cat clean && seq 1000; } >many

# ---- usable forms ----

printf '\357\273\277Private/\r\n' >notepad
printf 'Private/\r\n' | iconv -t UTF-16 >powershell
printf 'Private/' | iconv -t UTF-32 >wide
begin forms
for form in notepad powershell wide; do
    cp "$form" a/.shoalignore
    syncs "$form is stored" 0 '.stored == 1' a
    syncs "$form is fetched" 0 '.stored == 0 and .fetched == 1' b
    is_private
done
rm a/.shoalignore
cp powershell a/.shoalignore.conflict-one-00000000
cp notepad a/.shoalignore.conflict-two-00000000
syncs "conflict copies have their own encodings" 0 '.stored == 2' a

# ---- single runs ----

for mistake in 'appended line 2 has a zero byte' 'latin1 line 2 is not UTF-8' 'unmarked line 1 has a zero byte' \
    'narrow line 2 is not in the encoding' 'large it is larger than 64 KiB' 'many it has more than 1,000 patterns'; do
    form=${mistake%% *} cause=${mistake#* }
    begin "$form"
    cp "$form" a/.shoalignore
    stops a "a/.shoalignore: $cause"
    holds "the mistake travels" has_stored_rules clean
    syncs "the other machine continues" 0 '.fetched == 0' b

    cp clean a/.shoalignore
    must put "$form" "$folder.shoalignore" # as release 0.9.0 does
    rm b/letter
    must rm "${folder}photo"
    for directory in b b c a; do stops "$directory" ".shoalignore: $cause"; done
    holds "a deletion travels" is_stored letter
    holds "a deletion arrives" [ -f b/photo ]
    cp corrected a/.shoalignore
    syncs "a correction travels" 0 '.trashed == 1' a
    syncs "the other machine resumes" 0 '.removed == 1 and .trashed == 1' b
    must sync --two-way c "$folder"
    holds "the correction does not arrive" cmp -s corrected c/.shoalignore
    is_private
done

begin first
cp latin1 c/.shoalignore
stops c 'c/.shoalignore: line 2'
holds "a mistake is lost in a conflict" cmp -s latin1 c/.shoalignore
rm c/.shoalignore
ln -s ../clean c/.shoalignore
stops c 'it is a symbolic link'
cp appended b/.shoal-sync/ignore
stops b 'ignore: line 2 has a zero byte'

begin copy
must put latin1 "$folder.shoalignore.conflict-old-00000000"
must sync --two-way a "$folder"
refused 1 'conflict-old-00000000: line 2' "an unusable conflict copy" shoal 1 sync --two-way a "$folder"
must rm "$folder.shoalignore.conflict-old-00000000"
syncs "its deletion arrives" 0 '.trashed == 1' a
is_private

# ---- watchers ----

begin watched
watcher a
watcher b
printf '*.iso\r\n' | iconv -t UTF-16LE >>a/.shoalignore
logs a 'a/.shoalignore: line 2 has a zero byte'
echo private >a/diary.iso
echo new >a/early
echo new >b/other
wait_for 90 "the other watcher continues" is_stored other
holds "the mistake travels" has_stored_rules clean
is_private
cp corrected a/.shoalignore
wait_for 90 "the watcher resumes" [ -f b/early ]
wait_for 90 "the correction arrives" cmp -s corrected b/.shoalignore

must put latin1 "$folder.shoalignore"
logs a 'line 2 is not UTF-8'
logs b 'line 2 is not UTF-8'
echo more >>b/Private/diary
echo new >b/late
wait_for 90 "the mistake arrives" cmp -s latin1 a/.shoalignore
stop a
watcher a
logs a 'line 2 is not UTF-8'
must put corrected "$folder.shoalignore"
wait_for 90 "both watchers resume" [ -f a/late ]
stop a b
is_private
ok "watchers pause for unusable rules, and resume"
