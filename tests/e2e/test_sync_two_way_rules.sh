#!/bin/sh
# Ignore rules as people save them. Only its own user shares a private file, and a mistake stops only its own machine.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"

is_stored() { # PATH
    shoal 1 stat "$folder$1" >/dev/null 2>&1
}

is_not_stored() { # PATH
    ! is_stored "$1"
}

has_stored_rules() { # FILE
    shoal 1 cat "$folder.shoalignore" | cmp -s - "$1"
}

is_private() {
    ! shoal 1 ls -r "$folder" | grep -q diary || fail "$folder: stored: $(shoal 1 ls -r "$folder")"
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
    background "$1" "$SHOAL" sync -d 1 --two-way --watch --notify "echo \$SHOAL_SYNC_PROBLEMS >>'$work/$1.told'" "$1" "$folder"
    logs "$1" 'whole tree'
}

warns() { # MESSAGE
    grep -q -e "$1" "$work/stderr" || fail "$folder: no warning '$1': $(cat "$work/stderr")"
}

is_silent() { # WHAT DIRECTORY
    must sync --two-way "$2" "$folder"
    holds "$1: $(cat "$work/stderr")" [ -z "$(grep -v 'warning: .*cop' "$work/stderr")" ]
}

# A pass of b has stored a later file, so it has seen all earlier changes.
settles() {
    marks=$((marks + 1))
    echo "$marks" >"b/mark$marks"
    if [ "$mode" = single ]; then must sync --two-way b "$folder"; fi
    wait_for 90 "$folder: b stores a later file" is_stored "mark$marks"
}
marks=0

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
printf '(?i)private\n' >flag
printf '#include more\n' >include
printf 'Private/ # mine\n' >comment
printf '!letter\n*\n' >everything
printf 'private/\n' >lower

# ---- usable forms ----

printf '\357\273\277Private/\r\n' >notepad
printf 'Private/\r\n' | iconv -t UTF-16 >powershell
printf 'Private/' | iconv -t UTF-32 >wide
printf '\r  # mine\rPrivate/  \r' >spaced
{ cat clean && seq 999 | sed 's/.*/a\\ &/'; } >full
begin forms
for form in notepad powershell wide spaced full; do
    cp "$form" a/.shoalignore
    syncs "$form is stored" 0 '.stored == 1' a
    syncs "$form is fetched" 0 '.stored == 0 and .fetched == 1' b
    is_private
done

# ---- mistakes ----

for mistake in 'appended : line 2 has a zero byte' 'latin1 : line 2 is not UTF-8' 'unmarked : line 1 has a zero byte' \
    'narrow : line 2 is not in the encoding' 'large : it is larger than 64 KiB' 'many :1001: .*1,000 patterns' \
    'flag :1: the flags of Syncthing' 'include :1: included files' 'comment :1: a comment' 'everything :2: it ignores every'; do
    form=${mistake%% *} cause=${mistake#* }
    begin "$form"
    cp "$form" a/.shoalignore
    stops a "a/.shoalignore$cause"
    holds "the mistake travels" has_stored_rules clean
    syncs "the other machine continues" 0 '.fetched == 0' b

    cp clean a/.shoalignore
    must put "$form" "$folder.shoalignore" # as release 0.9.0 does
    echo new >b/new
    rm b/letter
    syncs "a foreign mistake stops no machine" 0 '.stored == 1 and .removed == 1' b
    warns ".shoalignore$cause.*the folder has this mistake"
    shows "its status names it" b '.problems.rules > 0'
    syncs "nor its next run" 0 '.stored == 0' b
    echo new >c/first
    syncs "a machine without usable rules keeps its new files back" 1 '.stored == 0 and .fetched == 3' c
    is_private
    syncs "the third machine continues" 0 '.trashed == 1' a
    cp corrected a/.shoalignore
    syncs "a correction travels" 0 '.stored == 1' a
    syncs "and arrives" 0 '.fetched == 1' b
    syncs "the new file follows" 0 '.stored == 1' c
    shows "the notice ends" b '.needs_attention | not'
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
mv b/.shoal-sync/ignore b/.shoal-sync/ignore.txt
stops b 'ignore.txt'
mv b/.shoal-sync/ignore.txt b/.shoal-sync/.shoalignore
stops b 'its lines are in .shoal-sync/.shoalignore'
syncs "no option overrides the rules" 0 '.stored == 0' a --include Private --include diary

folder=plain/names/
rm -r a
mkdir -p a/Private
echo a >a/Private/diary
cp lower a/.shoalignore
stops a ":1: it does not protect 'Private'"
echo "$PWD/a/Private" >a/.shoalignore
stops a ":1: it does not protect 'Private'"
for list in 'Tax, Private' 'Private;Tax'; do
    echo "$list" >a/.shoalignore
    stops a ":1: it does not protect 'Private'"
done
printf '%s\n' 'C:\\Users\\anna\\Private' >a/.shoalignore
stops a ':1: it matches nothing'
printf '%s\n' Private 'diary [2024]' >a/.shoalignore
echo a >'a/diary [2024]'
stops a ":2: it does not protect 'diary .2024.'"
mv 'a/diary [2024]' a/diary.txt
printf '%s\n' Private diary.txt/ >a/.shoalignore
stops a ":2: it does not protect 'diary.txt'"
rm a/.shoalignore a/diary.txt
cp clean a/.shoalignore.txt
stops a 'a/.shoalignore.txt: .*rename it'
mv a/.shoalignore.txt a/.stignore
stops a 'a/.stignore: .*add the line .stignore'
{ cat clean && echo .stignore; } >a/.shoalignore
syncs "the remedy helps" 0 '.stored == 1' a
mkdir a/sub
echo '!Private/' >a/sub/.shoalignore
mkdir a/sub/Private
stops a "sub/.shoalignore:1: it cannot take 'sub/Private' back"
echo '*' >a/sub/.shoalignore
echo a >a/sub/diary
syncs "a subdirectory has rules of its own" 0 '.stored == 1 and .ignored == 3' a
shows "the status counts the ignored files" a '.ignored_files == 3'

begin case
printf '%s\n' Private/ secret/ >a/.shoalignore
must sync --two-way a "$folder"
mkdir b/Secret
echo b | tee b/Secret/diary >b/new
syncs "a foreign line in another case keeps only that path back" 1 '.stored == 1' b
warns ":2: it does not protect 'Secret'"
shows "the status names the line" b '.examples[0].detail | startswith(".shoalignore:2: it does not protect")'
echo '!Secret/' >>b/.shoalignore
syncs "the remedy helps" 0 '.stored == 2' b

# ---- each case in single runs, and under a watcher ----

starts() { # NAME
    begin "$mode-$1"
    rm -f b.told
    if [ "$mode" = watched ]; then watcher b; fi
}

ends() {
    settles
    if [ "$mode" = watched ]; then stop b; fi
    is_private
    ok "$folder"
}

comes_to() { # WHAT COMMAND...
    if [ "$mode" = single ]; then shoal 1 sync --two-way b "$folder" >"$work/stdout" 2>"$work/stderr" || true; fi
    local what="$1"
    shift
    wait_for 90 "$folder: $what" "$@"
}

# The watcher sees the changes between these two at once.
pauses() {
    if [ "$mode" = watched ]; then kill -STOP "$(pid_of b)"; fi
}

continues() {
    if [ "$mode" = watched ]; then kill -CONT "$(pid_of b)"; fi
}

is_told() {
    wait_for 90 "$folder: a notice" has_status b '.problems.rules == 1'
    if [ "$mode" = watched ]; then wait_for 90 "$folder: a notification" grep -qs rules b.told; fi
}

for mode in single watched; do
    for change in delete overwrite move append conflict; do
        starts "$change"
        rm -r a/Private
        case $change in
        delete) rm a/.shoalignore ;;
        overwrite) echo :junk >a/.shoalignore ;;
        move) mkdir a/all && mv a/.shoalignore a/letter a/photo a/all ;;
        append)
            must put appended "$folder.shoalignore"
            comes_to "the mistake arrives" cmp -s appended b/.shoalignore
            settles
            must rm "$folder.shoalignore"
            ;;
        conflict)
            [ "$mode" = watched ] || cp corrected b/.shoalignore
            echo :junk >a/.shoalignore
            ;;
        esac
        must sync --two-way a "$folder"
        if [ "$mode-$change" = single-conflict ]; then
            must sync --two-way b "$folder"
            echo b >b/diary.iso
            syncs "the lines that have lost a conflict still apply" 0 '.stored == 0' b
            rm b/.shoalignore.conflict-* b/diary.iso
        fi
        comes_to "the path is kept" grep -qsx /Private b/.shoal-sync/ignore
        is_told
        ends
    done
    rm b/.shoal-sync/ignore
    syncs "its own user can share it" 0 '.stored == 1' b

    starts parent
    mkdir -p b/Docs/Own b/Alone/Own
    printf '%s\n' /Docs/Own /Alone/Own >b/.shoal-sync/ignore
    settles
    echo b | tee b/Docs/Own/diary b/Alone/Own/diary >b/Docs/list
    settles
    mkdir b/Archive
    mv b/Docs b/Archive/Papers
    comes_to "a renamed parent" grep -qsx /Archive/Papers/Own b/.shoal-sync/ignore
    is_told
    mv b/Alone b/Single
    comes_to "one without shared files" grep -qsx /Single/Own b/.shoal-sync/ignore
    ends

    starts moves
    mkdir -p b/Now b/Left b/Right b/Nested
    printf '%s\n' /Now/Own /Left/Own /diary >b/.shoal-sync/ignore
    echo Own >b/Nested/.shoalignore
    settles
    mkdir b/Now/Own b/Left/Own b/Nested/Own
    echo b | tee b/Now/Own/diary b/Left/Own/diary b/Nested/Own/diary >b/diary
    mv b/Now b/2026 && mkdir -p b/Now/Own
    comes_to "the old name exists again" grep -qsx /2026/Own b/.shoal-sync/ignore
    settles
    mv b/Left b/Third && mv b/Right b/Left && mv b/Third b/Right
    comes_to "two directories swap their names" grep -qsx /Right/Own b/.shoal-sync/ignore
    settles
    mv b/diary b/Left
    comes_to "an ignored file moves" grep -qsx /Left/diary b/.shoal-sync/ignore
    mkdir b/Other
    mv b/Nested/* b/Other
    comes_to "a directory leaves its rules behind" grep -qsx /Other/Own b/.shoal-sync/ignore
    echo b >b/Other/Own/public
    settles
    mv b/Other/Own/public b/Other
    comes_to "a file that is taken out is shared" is_stored Other/public
    ends

    starts returns
    mkdir -p b/Docs/Own
    echo /Docs/Own >b/.shoal-sync/ignore
    settles
    echo b >b/Docs/Own/diary
    for number in $(seq 12); do echo "$number" >"b/Docs/$number"; done
    settles
    mv b/Docs away
    comes_to "a hold" has_status b '.problems.hold == 12'
    must sync --two-way --restore-held b "$folder"
    must sync --two-way b "$folder"
    mv away b/Papers
    comes_to "a restored directory returns under another name" grep -qsx /Papers/Own b/.shoal-sync/ignore
    settles
    mv b/Papers/Own away
    must sync --two-way b "$folder"
    mkdir b/Own
    echo b >b/Own/public
    comes_to "a new directory of that name may be a copy" grep -qsx /Own b/.shoal-sync/ignore
    settles
    sed -i '\|^/Own$|d' b/.shoal-sync/ignore
    comes_to "its user can share it" is_stored Own/public
    mkdir b/Later
    mv away b/Later/Own
    comes_to "the ignored directory itself returns" grep -qsx /Later/Own b/.shoal-sync/ignore
    ends

    starts disk
    printf '%s\n' /Now/Own /Now/diary >b/.shoal-sync/ignore
    settles
    mkdir -p b/Now/Own b/Open/Own
    echo b | tee b/Now/Own/diary b/Now/diary >b/Open/Own/public
    comes_to "a namesake of an ignored path that has stayed is shared" is_stored Open/Own/public
    pauses
    cp -R b/Now away && rm -r b/Now && mkdir -p b/Now/Own
    continues
    settles
    settles
    echo edited | tee -a away/diary >>away/Own/diary
    cp -R away b/2026 && rm -r away
    comes_to "a file returns from another disk" grep -qsx /2026/diary b/.shoal-sync/ignore
    comes_to "so does a directory that has a successor" grep -qsx /2026/Own b/.shoal-sync/ignore
    ends

    starts edits
    for number in $(seq 8); do echo "$number" >"b/$number"; done
    settles
    pauses
    mv b/letter b/Private/draft && echo edited >>b/Private/draft
    mv b/photo b/Private && sed -i s/a/A/ b/Private/photo
    cp -p b/1 b/Private && cp b/2 b/Private && rm b/1 b/2
    mv b/3 away && rm away && echo "it may get the same inode" >b/Private/new
    continues
    for number in 1 2 3; do comes_to "a copy or a new file holds nothing" is_not_stored "$number"; done
    comes_to "a move is held despite an edit" has_status b '.problems.hold == 2'
    must sync --two-way --restore-held b "$folder"
    holds "the remedy does not help" cmp -s a/letter b/letter
    holds "a file that was saved anew is lost" cmp -s a/photo b/photo
    ends

    starts saving
    exec 7>b/.shoalignore
    if [ "$mode" = watched ]; then
        echo new >b/new
        logs b 'a program is writing it'
    else
        stops b 'b/.shoalignore: a program is writing it'
        refused 1 'a program is writing it' "so does a one-way sync" shoal 1 sync b "$folder"
    fi
    cat clean >&7
    exec 7>&-
    ends

    starts clash
    mkdir b/build
    echo build/ >b/.shoal-sync/ignore
    echo script >a/build
    must sync --two-way a "$folder"
    comes_to "a failure" has_status b '.fetch_files == 1 and (.examples[0].detail | test("rename one"))'
    rmdir b/build
    comes_to "the file arrives" test -f b/build
    ends

    starts covered
    echo letter >>a/.shoalignore
    must sync --two-way a "$folder"
    warns 'letter: new rules ignore 1 shared file'
    is_silent "a second warning" a
    comes_to "the rule arrives" grep -qx letter b/.shoalignore
    is_told
    ends

    starts clips
    mkdir a/Videos a/Clips
    echo film >a/Videos/film
    echo clip >a/Clips/clip
    must sync --two-way a "$folder"
    comes_to "the clip arrives" test -f b/Clips/clip
    echo /Videos >b/.shoal-sync/ignore
    settles
    mv b/Clips b/Videos
    comes_to "a hold" has_status b '.problems.hold == 1'
    holds "the clips are deleted" is_stored Clips/clip
    must sync --two-way --restore-held b "$folder"
    holds "the remedy does not help" test -f b/Clips/clip
    rm -r b/Clips b/Videos/Clips
    comes_to "a real deletion" is_not_stored Clips/clip
    mv b/letter b/Videos
    comes_to "the hold of one file" has_status b '.problems.hold == 1'
    mv b/Videos/letter b
    cp -p b/photo b/Videos
    sleep 0.1 # for the tick of its ctime
    settles
    rm b/photo
    comes_to "an old copy holds nothing" is_not_stored photo
    ends

    starts kept
    mkdir -p a/app/Private a/Media/Videos
    echo a | tee a/app/main a/Media/list >a/Media/Videos/film
    must sync --two-way a "$folder"
    comes_to "the files arrive" test -f b/app/main -a -f b/Media/Videos/film
    echo /Media/Videos >b/.shoal-sync/ignore
    mkdir -p b/app/Private
    echo b >b/app/Private/diary
    rm -r a/app b/Media/Videos
    must sync --two-way a "$folder"
    mv b/Media b/Stuff
    comes_to "a deletion arrives" test ! -e b/app/main
    [ "$mode" = watched ] || warns 'b/app: .*its ignored files stay'
    comes_to "a deletion travels" is_not_stored Media/list
    ends
    is_silent "a second warning" b
    shows "ignored files that stay need no attention" b '.needs_attention | not'
    mv b/app b/old
    syncs "a directory that only ignored files keep is renamed" 0 '.stored == 0' b
    mv b/old b/app
    holds "ignored files go" test -f b/app/Private/diary
    holds "the files of the others go" is_stored Media/Videos/film
done

# ---- odd and many paths ----

begin odd
echo '*.key' >>a/.shoalignore
must sync --two-way a "$folder"
must sync --two-way b "$folder"
printf '\377\376/\0x\0\r\0\n\0' >b/.shoal-sync/ignore
for name in 'a # b' '*[x]?' '{a,b}' 'back\slash' "$(printf 'K\366ln\nx')" 'a|b' 'Köln'; do echo b >"b/diary $name.key"; done
cp clean a/.shoalignore
must sync --two-way a "$folder"
syncs "any name can be kept" 0 '.stored == 0' b
syncs "and its line is valid" 0 '.stored == 0 and .ignored == 8' b

echo '*.o' >>a/.shoalignore
must sync --two-way a "$folder"
must sync --two-way b "$folder"
for number in $(seq 300); do echo b >"b/diary$number.o"; done
cp clean a/.shoalignore
must sync --two-way a "$folder"
syncs "the former rules keep many paths" 0 '.stored == 0' b
warns 'delete .shoal-sync/former-rules'
is_silent "a second warning" b
rm -r b/.shoal-sync/former-rules
syncs "the remedy helps" 0 '.stored == 300' b

mkdir b/Docs
echo '/Docs/*.o' >b/.shoal-sync/ignore
for number in $(seq 300); do echo b >"b/Docs/$number.o"; done
must sync --two-way b "$folder"
mv b/Docs b/Papers
refused 1 'give the rules its new name' "a rename uncovers many paths" shoal 1 sync --two-way b "$folder"
echo '/Papers/*.o' >b/.shoal-sync/ignore
syncs "that remedy helps too" 0 '.stored == 0' b

begin withdrawn
cp corrected b/.shoalignore
echo '# unrelated' >>a/.shoalignore
must sync --two-way a "$folder"
mkdir b/Docs
echo '/Docs/*.o' >b/.shoal-sync/ignore
for number in $(seq 300); do echo b >"b/Docs/$number.o"; done
echo b >b/diary.iso
must sync --two-way b "$folder"
rm b/.shoalignore.conflict-*
echo '*.iso' >>a/.shoalignore
must sync --two-way a "$folder"
mv b/Docs b/Papers
stops b 'give the rules its new name'
mv b/Papers b/Docs
cp b/.shoalignore a/.shoalignore
must sync --two-way a "$folder"
must sync --two-way b "$folder"
is_private
ok "a stored rule that is withdrawn before it arrives uncovers nothing"

begin undecoded
must put appended "$folder.shoalignore"
must sync --two-way c "$folder"
must rm "$folder.shoalignore"
syncs "the end of rules that were never usable uncovers nothing" 0 '.stored == 0' c

begin copies
echo '*.conflict-*' >b/.shoal-sync/ignore
echo a >>a/letter
echo b >>b/letter
must sync --two-way a "$folder"
syncs "an ignored conflict copy counts" 0 '.conflicts | length == 1' b
shows "also in the status" b '.problems.conflict == 1'

begin excluded
syncs "stored rules apply without arriving" 0 '.stored == 0' c --exclude .shoalignore
must rm "$folder.shoalignore"
syncs "and their end uncovers nothing" 0 '.stored == 0' c --exclude .shoalignore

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
stop a b
ok "a watcher pauses for its own mistake, and resumes"

has_watches() { # COUNT
    [ "$(cat "/proc/$(pid_of b)"/fdinfo/* 2>/dev/null | grep -c '^inotify')" -eq "$1" ]
}

if [ -d /proc/self/fdinfo ]; then
    mkdir -p b/Private/1/2 b/app/modules/3 b/Own/4
    echo modules >b/app/.shoalignore
    watcher b
    wait_for 90 "ignored directories get no watch" has_watches 4
    echo /Own >b/.shoal-sync/ignore
    wait_for 90 "a new rule ends watches" has_watches 2
    echo '#' >b/app/.shoalignore
    wait_for 90 "the end of a rule adds watches" has_watches 4
    echo new >b/app/modules/3/new
    wait_for 90 "the new watch works" is_stored app/modules/3/new
    stop b
    ok "a watcher stays out of ignored directories"
fi

begin legacy
legacy=$(printf 'K\366ln')
mkdir "a/$legacy" "b/$legacy"
echo diary >"a/$legacy/.shoalignore"
echo b >"b/$legacy/diary"
must sync --two-way a "$folder"
is_silent "the rules of a directory whose name is not UTF-8 are readable" b
is_private
