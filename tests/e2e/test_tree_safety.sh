#!/bin/sh
# Tree commands delete only after success, exit 0 only if they did what was asked, and accept names as people type them.
. "$(dirname "$0")/lib.sh"

found 1 --arcs 16
cd "$work" || exit 1
export SHOAL_DATA="$work/1"

s() {
    "$SHOAL" "$@" >said 2>&1 || fail "shoal $*: $(cat said)"
}
says() {
    grep -qF -- "$1" said || fail "expected '$1' in: $(cat said)"
}
fails() { # CODE TEXT ARGUMENT...
    code=$1 text=$2
    shift 2
    "$SHOAL" "$@" >said 2>&1
    [ $? -eq "$code" ] || fail "shoal $* did not exit with $code: $(cat said)"
    says "$text"
}
files() { # FOLDER: its files on one line
    "$SHOAL" ls -r "$1" | grep -v '/$' | xargs
}
is() { # ACTUAL EXPECTED
    [ "$1" = "$2" ] || fail "expected '$2', got '$1'"
}
create() {
    for path; do
        mkdir -p "$(dirname "$path")" && echo "$path" >"$path"
    done
}
restricted() { # WORDS FUNCTION ARGUMENT...
    (
        export RESTRICT="$1" LD_PRELOAD="$TOOLS/librestricted_system.so"
        export ASAN_OPTIONS="$ASAN_OPTIONS:verify_asan_link_order=0"
        shift
        "$@"
    ) || exit 1
}

# --- deleting -------------------------------------------------------------------------------------------------------

mkdir -p quota/old
for i in $(seq 200); do
    head -c 200000 /dev/zero >"quota/old/$i"
done
s sync quota quota/d/
s bucket set quota files=200
is_full() {
    ! "$SHOAL" put quota/old/1 quota/probe 2>/dev/null
}
wait_for 30 "the quota applies" is_full
mv quota/old quota/new
fails 1 "nothing is deleted" sync --delete quota quota/d/
! grep -v 'shoal: put quota/d/new/\|nothing is deleted\|failed$' said || fail "a refusal has another cause"
! grep -i 'hung up\|closed' said || fail "a full bucket is reported as a lost connection"
is "$(files quota/d/old/ | wc -w)" 200
ok "nothing is deleted after a refused store"

create d/a d/b d/sub/c
mkdir -p unmounted/lost+found
s sync d b/d
fails 1 "--allow-empty" sync --delete unmounted b/d/
create one/a
fails 1 "--max-delete is 1" sync --delete --max-delete 1 one b/d/
is "$(files b/d/)" "b/d/a b/d/b b/d/sub/c"
s sync --delete --max-delete 2 -v --json one b/d/
is "$(jq -c '[.removed, ([.actions[] | select(.action == "remove") | .name] | sort)]' said)" \
    '[2,["b/d/b","b/d/sub/","b/d/sub/c"]]'
s sync --delete --allow-empty unmounted b/d/
is "$(files b/d/)" ""
fails 1 "--allow-empty" sync --back --delete d b/d/
fails 2 "require --delete" sync --max-delete 1 d b/d/
ok "an empty source and --max-delete stop deletions"

latin=$(printf 'K\366ln') escaped=$(printf 'K\356\277\266ln')
part=$(printf '%0250d' 0)
create "odd/$latin/f" "odd/$escaped/f" "odd/$(printf 'a\nb')" "odd/$part/$part/$part/$part/$part"
fails 1 "too long to store" sync odd b/odd/
s sync --back --delete odd b/odd/
is "$(find odd -type f -printf x)" xxxx
rm -r "odd/$part"
s get -r --exclude "$part" b/odd odd.back
diff -r odd odd.back || fail "escaped names do not come back"
is "$("$SHOAL" cat "b/odd/$latin/f")" "odd/$latin/f"
s put d/a "b/literal/$escaped"
s get -r b/literal/ literal
[ -f "literal/$escaped" ] || fail "a name that only looks escaped was decoded"
create "odd.back/$(printf 'x\nremove y')"
is "$("$SHOAL" sync -n --back --delete --exclude "$part" odd.back b/odd/ 2>/dev/null)" 'remove odd.back/x\u000aremove y'
ok "any local name is stored reversibly, and what cannot be stored is never deleted"

create home/file home/.ssh/identity
s init -d home/node
s sync home home/
says "data directory of a Shoal node"
is "$(files home/)" "home/.ssh/identity home/file"
find home/node | sort >before
s sync --back --delete home home/
s put d/a home/node/identity
fails 1 "data directory" get -r home/ home
fails 1 "data directory" get -r b/odd/ home/node/meta/new
fails 1 "data directory" get home/file home/node/identity
fails 1 "data directory" put -r 1/chunks b/chunks
find home/node | sort | cmp -s - before || fail "the node's directory changed"
! cmp -s d/a home/node/identity || fail "the node's key was replaced"
ok "a node's directory is neither read nor written"

create p/keep.jpg p/.env p/x/y/.env p/x/y/z.jpg p/build/o p/x/build
s sync --exclude '**/*.env' --exclude build/ p b/p/
is "$(files b/p/)" "b/p/keep.jpg b/p/x/build b/p/x/y/z.jpg"
printf '\357\273\277# comment\r\n*.env\r\n/build \r\n' >ignore
s sync --back --delete --exclude-from ignore p b/p/
is "$(find p -type f | wc -l)" 6
fails 2 "--only '*.jpg'" sync --exclude '*' --include '*.jpg' p b/jpg/
s sync --only '*.jpg' p b/jpg/
is "$(files b/jpg/)" "b/jpg/keep.jpg b/jpg/x/y/z.jpg"
s sync -n --include '*.jpg' p b/jpg/
says "had no effect"
ok "patterns follow gitignore, and useless ones are reported"

create kinds/was-dir kinds/was-file/new local/was-dir/mine local/was-file local/extra
s sync kinds b/kinds/
restricted syncfs fails 1 "cannot flush" sync --back --delete local b/kinds/
is "$(find local -type f | sort | xargs)" "local/extra local/was-dir/mine local/was-file"
restricted syncfs fails 1 "cannot flush" get -r b/kinds/ unflushed
restricted "openat2 proc" s sync --back --delete local b/kinds/
diff -r kinds local || fail "files and directories did not change places"
ok "a restore deletes only after its files are on the disk, and needs neither openat2 nor /proc"

echo old | "$SHOAL" put - b/f && echo new | "$SHOAL" put - b/f
s mv b/f b/g
s undo b/f
is "$("$SHOAL" cat b/f b/g | xargs)" "new new"
ok "undo after mv restores the moved file"

# --- results --------------------------------------------------------------------------------------------------------

create logs/12:00.log 'logs/a\b'
s sync logs b/share/
restricted smb s sync --back share b/share/
is "$(cd share && echo *)" "12:00.log $(cd share && echo a_b~????????)"
rm -r logs
ok "a share that refuses only the backslash keeps the other punctuation"

touch -d '2001-02-03 04:05:07.5' d/a
s sync d b/times/
restricted seconds s sync --back coarse b/times/
restricted seconds s sync --back coarse b/times/
says "0 fetched"
s sync --back coarse b/times/
says "3 fetched"
ok "times are compared at the precision of the destination"

mkdir logs && seq 100000 >logs/log && cp logs/log opened
export RESTRICT_FILE="$work/logs/log"
restricted append s sync logs b/logs/
says "grew while it was read"
restricted rewrite fails 1 "was changed while" sync logs b/logs/
unset RESTRICT_FILE
"$SHOAL" cat b/logs/log | cmp -s - opened || fail "a growing file is not stored as it was when opened"
cat /proc/version >version
s put /proc/version b/version
is "$("$SHOAL" digest /proc/version | cut -d' ' -f1)" "$("$SHOAL" digest version | cut -d' ' -f1)"
"$SHOAL" cat b/version | cmp -s - version || fail "a file in /proc is not stored whole"
fails 2 "0.5" bucket set b size=0.5
ok "growing files and files without a size are read correctly"

s bucket create history versions=5
create h/changed h/removed h/early
s sync h history/
rm h/early
s sync --delete h history/
sleep 0.3 && then=@$(date +%s.%N) && sleep 0.3 # the three steps need distinct times
cp -a h h.then
echo later >h/changed && rm h/removed && create h/added
s sync --delete h history/
stop_node 1
start 1
echo again >h/changed
s sync h history/
is "$("$SHOAL" ls --at "$then" history/ | xargs)" "history/changed history/removed"
s get -r --at "$then" history/ h.back
diff -r h.then h.back || fail "get -r --at does not give the tree of that time"
fails 2 "not a time" ls --at 2026-02-30 history/
ok "--at gives the tree as it was"

s sync --back --delete --at "$then" h history/
diff -r h.then h || fail "sync --back --delete --at keeps a later file"
for i in 1 2 3 4 5; do
    echo "$i" | "$SHOAL" put - history/changed
done
fails 1 "history/changed, and possibly other files, may be missing" sync --back --delete --at "$then" h history/
diff -r h.then h || fail "a file was deleted because its version was dropped"
ok "--at deletes nothing if a version of that time may have been dropped"

create private/key
chmod 600 private/key
echo piped | "$SHOAL" put - b/private/key
s get -r b/private/ private
is "$(stat -c %a private/key) $(cat private/key)" "600 piped"
ok "a replaced file keeps its mode if none is stored"

# --- names ----------------------------------------------------------------------------------------------------------

s sync d photos
s ls photos
says photos/sub/
s ls -lh s3://photos
says "4 B"
s put d/a d/b s3://photos/two/
is "$(files s3://photos/two/)" "photos/two/a photos/two/b"
fails 2 "two files" put d/a one/a photos/two/
fails 2 "end with a folder" put d/a d/b photos/two
fails 2 "empty" put d/a ''
fails 2 "empty" get photos/a ''
fails 2 "not a stored folder" rm -r ''
fails 2 "only once" put --fence a:1 --fence b:2 d/a photos/fenced
fails 2 "only one version" rm --version "$(printf '%032d' 1)" --version "$(printf '%032d' 2)" photos/a
s put -r "odd/$latin" d b/several/
s get -r b/several/ several
s get -r "b/several/$latin"
diff -r "several/$latin" "$latin" || fail "a folder does not get its original name back"
s put -r d
s get -r d d.back
diff -r d d.back || fail "get -r does not find what put -r stored"
s mv -r photos/two photos/three
s rm -rn photos/three
s rm -r photos/three
says "2 removed"
long=$(printf '%0255d' 0)
for name in x x/y a//b a/b "${long}0" "$long"; do
    echo "$name" | "$SHOAL" put - "b/clash/$name"
done
s get -r b/clash/ clash
is "$(find clash -type f -exec cat {} + | sort -u | wc -l)" 6
s sync --back --delete clash b/clash/
says "0 fetched, 0 B; 6 unchanged"
s get --resume "b/clash/$long"
ok "all commands share one rule for names, and every stored name can be fetched"

s put "odd/$latin/f" "b/$latin/"
s stat "b/$latin/f"
s cp "b/$latin/f" b/raw/
s compose b/raw/twice "b/$latin/f" "b/$latin/f"
s rm "b/$latin/f"
s undo "b/$latin/f"
s mv "b/$latin/f" b/raw/moved
is "$(files b/raw/) $(files "b/$latin/")" "b/raw/f b/raw/moved b/raw/twice "
s rm photos/sub/
says "were not removed"
is "$(files photos/sub/)" photos/sub/c
fails 2 "sync --back DIRECTORY s3://photos" sync s3://photos d
fails 3 "bucket create" bucket set missing versions=2
ok "stored names may be typed as local ones, and likely mistakes are explained"

create glob/file glob/dir/file
ln -s dir glob/to-dir && ln -s file glob/to-file && ln -s missing glob/dangling && mkfifo glob/pipe
s put -rv glob/* b/glob/
says "glob/pipe: not a regular file"
says "store b/glob/file"
rm glob/pipe
s get -r b/glob/ glob.back
diff -r --no-dereference glob glob.back || fail "put -r with several sources follows symbolic links"
fails 1 "No such file" put -rn glob/file glob/missing b/glob/
ok "put -r treats several sources like the entries of a directory"
