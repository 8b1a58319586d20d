# Shared by the tests of 'shoal reclaim', after lib.sh.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work and $e2e
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
mkdir "$work/scratch"
export XDG_CONFIG_HOME="$work/config" TMPDIR="$work/scratch"
buckets='plain coded sealed tree'

reports() { # PATTERN...: the last command has printed these lines
    local pattern
    for pattern; do
        cat "$work/stdout" "$work/stderr" | grep -qE -- "$pattern" ||
            fail "the report lacks '$pattern': $(cat "$work/stdout" "$work/stderr")"
    done
}

has_text() { # N NAME TEXT
    [ "$(shoal "$1" cat "$2")" = "$3" ] || fail "$2 does not hold '$3'"
}

lacks() { # N NAME
    shoal "$1" stat "$2" >/dev/null 2>&1
    [ $? -eq 3 ] || fail "$2 exists"
}

create_buckets() { # N
    must shoal "$1" bucket create plain versions=3 keep=30d
    must shoal "$1" bucket create coded class=coded after=0
    must shoal "$1" bucket create sealed --encrypt 2>/dev/null
    must shoal "$1" bucket create tree layout=fs
}

# store_folder N FOLDER COUNT: files of no, one and several chunks, in each bucket.
store_folder() {
    local bucket i
    for bucket in $buckets; do
        mkdir -p "$work/in/$bucket/$2"
        for i in $(seq "$3"); do
            random_file "$work/in/$bucket/$2/$i" $((i == 1 ? 2300000 : i % 2 ? 500 : 150000))
        done
        must shoal "$1" put -r "$work/in/$bucket/$2" "$bucket/$2/"
    done
}

check_folder() { # N FOLDER
    local bucket
    for bucket in $buckets; do
        rm -rf "$work/out"
        must shoal "$1" get -r "$bucket/$2/" "$work/out"
        diff -r "$work/in/$bucket/$2" "$work/out" || fail "$bucket/$2/ differs"
    done
}

fingerprint() { # DIRECTORY
    find "$1" -printf '%p %s %T@ %C@\n' | sort
}

# read_only DIRECTORY COMMAND...: only root can mount it so.
read_only() {
    if ! unshare -m true 2>/dev/null; then
        shift
        "$@"
        return
    fi
    # shellcheck disable=SC2016 # for the inner shell
    unshare -m sh -c 'mount --bind -o ro "$0" "$0" && exec "$@"' "$@"
}

list_is_complete() { # N
    ! shoal "$1" lost 2>&1 | grep -q 'is incomplete'
}

give_up() { # N LOST...
    local node=$1
    shift
    wait_for 90 "the outage" says "$node" 5 '^unavailable'
    wait_for 90 "the rescue" shoal "$node" abandon --yes "$@" >"$work/abandon.log"
    wait_for 180 "the end of the rescue" list_is_complete "$node"
}
