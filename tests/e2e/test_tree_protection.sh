#!/bin/sh
# Tree commands keep the files that filters, rights and mount points hide from them, and Shoal's own secrets.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

found 1 --arcs 4
cd "$work" || exit 1
export HOME="$work/home" XDG_CONFIG_HOME="$work/home/.config"

create() {
    for path; do
        mkdir -p "$(dirname "$path")" && echo "$path" >"$path"
    done
}
says() {
    grep -qF -- "$1" "$work/stderr" || fail "expected '$1' in: $(cat "$work/stderr")"
}
holds() { # FOLDER FILES
    local files
    files=$(shoal 1 ls -r "$1" | grep -v '/$' | xargs)
    [ "$files" = "$2" ] || fail "expected '$2' in $1, got '$files'"
}
in_utf16() {
    sed 's/$/\r/' | iconv -t UTF-16
}

# --- filters ----------------------------------------------------------------------------------------------------------

create project/code
expect 0 "a backup" shoal 1 sync project b/project/

restores() { # STATUS PATH: the file 'rules' protects PATH, and another file is deleted only with status 0
    create "project/$2" project/stale
    expect "$1" "the rules $(sed -n 'l 0' rules | tr -d '\n')" shoal 1 sync --back --delete --exclude-from rules project b/project/
    [ -f "project/$2" ] || fail "$2 was deleted"
    if [ -f project/stale ]; then [ "$1" -ne 0 ]; else [ "$1" -eq 0 ]; fi || fail "the status and the deletion disagree"
    rm -r "project/${2%%/*}"
}

for text in '- secret.env' 'secret.env  # mine' 'secret.env #mine' '# mine\rsecret.env\r' ' \tsecret.env\t\0302\0240' \
    '"secret.env"' "- 'secret.env' # mine" '.\\secret.env' '*.{key,env}' '; mine\n+ code\n- *.env' \
    '*.{key, env}' '- *.{ env , key }'; do
    printf '%b\n' "$text" >rules
    restores 0 secret.env
done
printf '# mine\nsecret.env\n' | in_utf16 >rules
restores 0 secret.env
printf 'conf\\local.ini\n' >rules
restores 0 conf/local.ini
composed=$(printf 'K\303\266ln') decomposed=$(printf 'Ko\314\210ln')
echo "$composed" >rules
restores 0 "$decomposed"
echo "$decomposed" >rules
restores 0 "$composed"
printf '# mine\nK\366ln\n' >rules
restores 2 "$composed"
says 'rules: line 2 is not UTF-8; save the file as UTF-8'
{ echo '# mine' && echo secret.env | iconv -t UTF-16LE; } >rules
restores 2 secret.env
says 'rules: line 2 has a zero byte'
ok "filter files are read as people save and type them"

for text in Secret.env secret.env/ -secret.env 'a.env, secret.env' 'secret.env // mine' 'exclude secret.env' \
    --exclude=secret.env "$work/project/secret.env" 'C:\\me\\project\\secret.env' '\0342\0200\0223 secret.env' \
    '^secret.env$' ': .rsync-filter' '- {{.*env}}' '+ code\n!x' '\0357\0277\0275' 'Secret.env  # mine' '- "Secret.env"' \
    glob:secret.env 'sh:**/*.env' '- pp:project/secret.env' '! secret.env' re:secret 'syntax: regexp\nsecret' \
    '.*\\.env$' '.*.env' '\\.env' '.+env' '(?i)SECRET' 'secret.(env|key)' '*.{env}' '*.{key,{pem,env}}' '*.{key,env' \
    'glob:*.{key,env}'; do
    printf '# mine\n%b\n' "$text" >rules
    restores 2 secret.env
    grep -q 'rules:[23]: ' "$work/stderr" || fail "the error names no line: $(cat "$work/stderr")"
done
echo 'scan[1].pdf' >rules
restores 2 'scan[1].pdf'
echo mine >project/code
refused 2 "does not protect 'code'" "a doubtful option" shoal 1 get -r --exclude "$work/project/code" b/project/ project
[ "$(cat project/code)" = mine ] || fail "a file was overwritten despite a doubtful option"
ok "a doubtful pattern stops the command before it destroys a file"

rm project/code
printf 'secret.env\nmissing\n\nNetwork Trash Folder\nCODE\n' >rules
create project/secret.env project/network/stale
expect 0 "lines without effect" shoal 1 sync --back --delete --no-hold --exclude-from rules project b/project/
[ "$(sed -n 's/.*rules:\([0-9]*\): .* had no effect.*/\1/p' "$work/stderr" | xargs)" = "2 4 5" ] ||
    fail "wrong warnings: $(cat "$work/stderr")"
[ ! -e project/network ] || fail "a line without effect stopped the deletion"
echo '*.bak  # old src files' >rules
create project/src/stale
expect 0 "a comment that names a deleted path" shoal 1 sync --back --delete --exclude-from rules project b/project/
[ ! -e project/src ] || fail "a comment stopped the deletion"
printf '*.py,cover\nBackup of *.doc*\nDesktop DB\nTemporary Items\n~$*.doc*\n.*.d\n*.se$\n\\.project\n*.{x,y}\nsyntax: glob\n' >rules
create project/Items/a project/a.d project/stale.py project/Desktop/stale.docx
expect 0 "lines of gitignore templates" shoal 1 sync --back --delete --no-hold --exclude-from rules project b/project/
[ ! -e project/stale.py ] || fail "such a line stopped the deletion"
printf '+ code\n- *\n' >rules
expect 0 "a rule that hides directories" shoal 1 sync -n --exclude-from rules project b/project/
says "put '+ */' before it"
ok "each line without effect causes a warning"

# --- rights -----------------------------------------------------------------------------------------------------------

create logs/web-1 logs/db-1
expect 0 "all logs" shoal 1 sync logs logs/
shoal 1 invite --client --prefix logs/web- >ticket
expect 0 "a login" "$SHOAL" login --as web "$(cat ticket)"
create logs/web-stale logs/db/2
expect 0 "a restore with a prefix" "$SHOAL" sync -s web --back --delete logs logs/
says "outside its prefixes"
[ "$(find logs -type f | sort | xargs)" = "logs/db-1 logs/db/2 logs/web-1" ] || fail "wrong files: $(find logs)"
ok "a listing that rights have narrowed deletes only within them"

# --- secrets ----------------------------------------------------------------------------------------------------------

expect 0 "a job key" "$SHOAL" job key
cp "$work/stdout" public
(umask 077 && in_utf16 <home/.config/shoal/job.key >home/other.key)
expect 0 "a job key in UTF-16" "$SHOAL" job key --key home/other.key
cmp -s public "$work/stdout" || fail "a job key in UTF-16 is another key"
in_utf16 <home/.config/shoal/web.credentials >home/copy.txt
expect 0 "credentials in UTF-16" env SHOAL_CREDENTIALS_FILE=home/copy.txt "$SHOAL" cat logs/web-1
printf '# For the gateway.\nS3_OPTIONS=\nSHOAL_CREDENTIALS=%s\n' "$(xargs <home/.config/shoal/web.credentials)" >home/s3.env
cp ticket 1/identity home/
printf 'SHOAL_ACCESS_KEY=admin\nSHOAL_SWARM_SECRET=%064d\n' 0 >home/.env
printf 'motd="two\nlines"\n export SHOAL_SWARM_SECRET = "%064d" # mine' 0 | in_utf16 >home/edited.env
{ seq -f 'OTHER_%g=value' 1000 && cat home/.env; } >home/long.env
echo SHOAL_SECRET_KEY=password >home/key.env
iconv -t UTF-16LE home/key.env >home/unmarked.env
{ echo A=b && cat home/unmarked.env; } >home/appended.env
{ printf '# K\366ln\n' && cat home/key.env; } >home/latin1.env
printf 'SHOAL_KEYS="\nwiki password wiki\n"\n' >home/keys.env
echo "SHOAL_JOIN='$(cat ticket)'" >home/join.env
printf 'SHOAL_SECRET_KEY=%s\nSHOAL_SWARM_SECRET=\nSHOAL_KEYS=""\nSHOAL_KEYS=\nSHOAL_SECRET_KEY_FILE=/run/secret\n' "\${THE_KEY}" >home/template
printf 'The file starts with\nshoal-job-secret %064d\n' 0 >home/notes
find home -type f -exec cksum {} + | sort >before
expect 0 "a backup of the home directory" shoal 1 sync home home/me/
says "job.key: holds a secret of Shoal"
holds home/me/ "home/me/notes home/me/template"
expect 0 "several sources" shoal 1 put -r home/* home/.config home/glob/
holds home/glob/ "home/glob/notes home/glob/template"
expect 0 "a secret on purpose" shoal 1 put home/identity home/me/.config/shoal/job.key
expect 0 "a restore of the home directory" shoal 1 sync --back --delete home home/me/
find home -type f -exec cksum {} + | sort | cmp -s - before || fail "a restore changed a secret: $(find home)"
ok "Shoal's own secrets are not stored, replaced or deleted"

# --- mount points -----------------------------------------------------------------------------------------------------

at_end() {
    umount "$work/data/disk" 2>/dev/null
}
create data/top data/emptied/file
mkdir data/disk
if mount -t tmpfs -o mode=700 none data/disk 2>/dev/null; then
    create data/disk/only
    expect 0 "a backup with the disk" shoal 1 sync data b/data/
    expect 0 "a backup of one file system" shoal 1 sync -x data b/one/
    expect 1 "a restore over the disk" shoal 1 sync --back --delete data b/one/
    says "no files for this mount point"
    [ -f data/disk/only ] || fail "a restore emptied the disk"
    umount data/disk
    expect 0 "a backup without the disk" shoal 1 sync data b/data/
    expect 1 "an empty mount point" shoal 1 sync --delete data b/data/
    says "b/data/disk: the source has no files"
    expect 1 "a hold" shoal 1 sync --delete --hold data b/data/
    expect 0 "the mount point as the source" shoal 1 sync data/disk b/data/disk/
    expect 0 "a restore of the disk" shoal 1 get -r b/data/ with-disk
    [ "$(stat -c %a with-disk/disk)" = 700 ] || fail "the mode of the bare mount point is stored"
    rmdir data/disk
    expect 1 "a missing mount point" shoal 1 sync --delete data b/data/
    says "b/data/disk: the source has no files"
    rm data/emptied/file
    expect 0 "an excluded mount point" shoal 1 sync --delete --exclude /disk data b/data/
    holds b/data/ "b/data/disk/only b/data/top"
    expect 0 "--allow-empty" shoal 1 sync --delete --allow-empty data b/data/
    holds b/data/ b/data/top
    ok "a mount point without files deletes nothing"
else
    echo "skipped: mount points need the right to mount"
fi
