#!/bin/sh
# No command that replaces a local file opens it to a group.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1
umask 022
touch probe
if [ "$(id -u)" -ne 0 ] || ! setfacl -m u:1:r probe; then
    skip 'needs root and ACLs'
fi

# Without its capabilities, root is like any other user. It is a member of group 3000, but not of 4000.
as_user() {
    setpriv --bounding-set=-all --inh-caps=-all --groups=3000 "$SHOAL" "$@" >stdout 2>stderr && return
    grep -q 'not replaced: this user cannot keep its group' stderr || fail "$*: $(cat stderr)"
    refusals=$((refusals + 1))
}

download() { # HOW
    case $1 in
    get) as_user get docs/f out/docs/f ;;
    resume) as_user get --resume docs/f out/docs/f ;;
    tree) as_user get -r --no-owners docs/ out/docs ;;
    back) as_user sync --back --no-owners out/docs docs/ ;;
    restore) as_user restore --to out --overwrite --no-owners backup ;;
    two-way) as_user sync --two-way out/docs docs/ ;;
    esac
}

# The stored file has the mode 660, and the command after EXPECTED prepares the local one. A second run changes nothing.
replaces() { # WHAT EXPECTED COMMAND...
    local what="$1" expected="$2" how round found
    shift 2
    for how in $commands; do
        rm -rf out
        mkdir -p out/docs
        echo 'the old text' >out/docs/f
        chmod 660 out/docs/f
        if [ "$how" = two-way ]; then
            as_user put out/docs/f docs/f
            download two-way
            as_user put new docs/f
        fi
        "$@"
        for round in 1 2; do
            refusals=0
            download "$how"
            found="$(cat out/docs/f) $(stat -c %g out/docs/f) $(getfacl -cnE out/docs/f | xargs)"
            [ "$refusals" -eq 0 ] || found="refused: $found"
            [ "$found" = "$expected" ] || fail "$how, run $round: $what: $found"
        done
    done
    ok "$what"
}

refusals=0
export SHOAL_DATA="$work/1"
found 1 --arcs 4
echo new >new
chmod 660 new
as_user put new docs/f
as_user backup backup

commands='get resume two-way'
replaces "the rights of a foreign group go to no other" 'new 0 user::rw- group::--- other::---' chgrp 4000 out/docs/f
as_user put new docs/f # The two-way sync has stored the narrower mode.
commands='tree back restore'
replaces "a tree command names such a group in an ACL" 'new 0 user::rw- group::--- group:4000:rw- mask::rw- other::---' \
    chgrp 4000 out/docs/f
replaces "also in that of another user's file" \
    'new 0 user::rw- user:1001:rw- group::--- group:3000:rw- group:4000:r-- group:5000:r-- mask::rw- other::---' \
    sh -c 'chown 1002:4000 out/docs/f && setfacl -m u:1001:rw,g::r,g:3000:rw,g:5000:r out/docs/f'

commands='get resume tree back restore two-way'
replaces "a group stays" 'new 3000 user::rw- group::rw- other::---' chgrp 3000 out/docs/f
replaces "a directory adds no ACL" 'new 0 user::rw- group::rw- other::---' setfacl -d -m u:1001:rw out/docs
replaces "an ACL stays" 'new 0 user::rw- user:1001:rw- group::--- mask::rw- other::---' setfacl -m u:1001:rw,g::- out/docs/f

setfacl -m u:1002:rw new
as_user put new docs/f
download get
expect 0 "a single get replaces no ACL by a stored one" sh -c 'getfacl -cn out/docs/f | grep -q 1001'

echo public >public
as_user put public docs/f
chgrp 4000 out/docs/f
setfacl -b out/docs/f
download back
expect 0 "a foreign group without rights of its own is no obstacle" cmp public out/docs/f

commands='tree back'
as_user put new docs/f
replaces "a stored ACL cannot name the old group, so the file stays" \
    'refused: the old text 4000 user::rw- group::rw- other::---' chgrp 4000 out/docs/f
replaces "so does a private file" 'refused: the old text 4000 user::rw- group::--- other::---' \
    sh -c 'chgrp 4000 out/docs/f && chmod 600 out/docs/f'
replaces "and one that only its group may write" 'refused: the old text 4000 user::rw- group::rw- other::r--' \
    sh -c 'chgrp 4000 out/docs/f && chmod 664 out/docs/f'
replaces "a public file is replaced as if it were missing" 'new 0 user::rw- user:1002:rw- group::rw- mask::rw- other::---' \
    sh -c 'chgrp 4000 out/docs/f && chmod 644 out/docs/f'
