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
    setpriv --bounding-set=-all --inh-caps=-all --groups=3000 "$SHOAL" "$@" >stdout 2>stderr || fail "$*: $(cat stderr)"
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

# The stored file has the mode 660, and the command after EXPECTED prepares the local one.
replaces() { # WHAT EXPECTED COMMAND...
    local what="$1" expected="$2" how found
    shift 2
    for how in get resume tree back restore two-way; do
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
        download "$how"
        found="$(cat out/docs/f) $(stat -c %g out/docs/f) $(getfacl -cnE out/docs/f | xargs)"
        [ "$found" = "new $expected" ] || fail "$how: $what: $found"
    done
    ok "$what"
}

export SHOAL_DATA="$work/1"
found 1 --arcs 4
echo new >new
chmod 660 new
as_user put new docs/f
as_user backup backup

replaces "a group stays" '3000 user::rw- group::rw- other::---' chgrp 3000 out/docs/f
replaces "the rights of a foreign group go to no other" '0 user::rw- group::--- other::---' chgrp 4000 out/docs/f
replaces "a directory adds no ACL" '0 user::rw- group::rw- other::---' setfacl -d -m u:1001:rw out/docs
replaces "an ACL stays" '0 user::rw- user:1001:rw- group::--- mask::rw- other::---' setfacl -m u:1001:rw,g::- out/docs/f

setfacl -m u:1002:rw new
as_user put new docs/f
download get
expect 0 "a single get replaces no ACL by a stored one" sh -c 'getfacl -cn out/docs/f | grep -q 1001'
