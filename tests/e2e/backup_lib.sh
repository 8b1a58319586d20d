# Shared by the tests of 'shoal backup', after lib.sh.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work

long_name=docs/$(printf '%0700d' 7) # longer than the key of a row

must() {
    "$@" >/dev/null || fail "$*"
}

put_text() { # N NAME TEXT [OPTION...]
    local node=$1 name=$2 text=$3
    shift 3
    printf %s "$text" | shoal "$node" put "$@" - "$name" >/dev/null
}

# fill_swarm N: stores one of everything that a backup holds. The lock "writer" guards three names, with $token.
fill_swarm() {
    local i
    must shoal "$1" bucket create docs versions=5 keep=3650d
    must shoal "$1" bucket create unused versions=0
    for i in 1 2 3; do
        must put_text "$1" docs/history "version $i" --meta "n=$i"
        must put_text "$1" "$long_name" "long $i"
        must put_text "$1" "$long_name-2" "longer $i"
    done
    must put_text "$1" docs/removed gone
    must shoal "$1" rm docs/removed
    must put_text "$1" 'plain "ü" name' ''
    seq 100000 >"$work/numbers"
    chmod 640 "$work/numbers"
    touch -d @1234567890 "$work/numbers"
    must put "$1" "$work/numbers" docs/numbers
    must shoal "$1" compose docs/composed docs/numbers docs/history docs/numbers
    must shoal "$1" bucket set docs files=2 # below its content
    printf 'a\000\377\n' | must shoal "$1" kv put config "$(printf 'tab\tkey')"
    must shoal "$1" kv put config empty ''
    must shoal "$1" kv put config2 other 1
    must shoal "$1" space set config size=100
    must shoal "$1" counter set visits 41
    must shoal "$1" queue push jobs first
    must shoal "$1" queue push jobs second
    token=$(shoal "$1" lock acquire writer) || fail "acquiring a lock"
    must put_text "$1" fenced/kept text --fence "writer:$token"
    for i in fenced/removed "fenced/$long_name"; do
        must put_text "$1" "$i" text --fence "writer:$token"
        must shoal "$1" rm --now --fence "writer:$token" "$i"
    done
    must shoal "$1" lock release writer "$token"
    shoal "$1" space rm lock/writer >/dev/null 2>&1
}

# describe_swarm N: prints what a restore must reproduce of fill_swarm.
describe_swarm() {
    local bucket name version space
    shoal "$1" bucket --json ls | jq -cS '.[]'
    for bucket in default docs fenced; do
        shoal "$1" ls -r --versions --json "$bucket/" | jq -r 'sort_by(.name)[] | "\(.version) \(.name)"' |
            while read -r version name; do
                shoal "$1" stat --json --version "$version" "$name" | jq -cS '{name: .name[-40:], size, meta, mode, changed}'
                shoal "$1" get --version "$version" "$name" - | cksum
            done
    done
    for space in config config2 counter/visits queue/jobs; do
        shoal "$1" space --json stat "$space" | jq -c '[.name, .keys, .size_max]'
        shoal "$1" kv --json ls "$space" | jq -c '.. | objects | del(.revision, .created, .version, .key)' | cut -c 1-100
    done
    shoal "$1" kv get config "$(printf 'tab\tkey')" | cksum
}

# check_fences N OLD_TOKEN
check_fences() {
    local name new
    new=$(shoal "$1" lock acquire writer) || fail "acquiring a lock"
    [ "$new" -gt "$2" ] || fail "the token $new is not above the old swarm's $2"
    for name in fenced/kept fenced/removed "fenced/$long_name"; do
        ! put_text "$1" "$name" old --fence "writer:$2" 2>/dev/null || fail "$name accepts an old token"
        ! put_text "$1" "$name" none 2>/dev/null || fail "$name accepts a write without a token"
        must put_text "$1" "$name" new --fence "writer:$new"
    done
    must shoal "$1" lock release writer "$new"
    ok "tokens continue above the old ones, which the fences refuse"
}

result() { # FILTER: of the last command's JSON
    jq -r "$1" "$work/stdout"
}

# place_of BACKUP DIGEST: prints the file and the offset of a block. Of several copies it takes the newest, which has
# replaced the others.
place_of() {
    (cd "$1" && grep -H "^$2 " packs/*.index | tail -n 1 | sed "s|^|$1/|; s|.index:$2||; s| [0-9]*\$||" | grep .) || echo "$1"/blocks/*/"$2" 0
}

digest_of() { # [FILE]
    b2sum -l 256 "$@" | cut -d ' ' -f 1
}

# flip_byte FILE OFFSET: a second call undoes it.
flip_byte() {
    # shellcheck disable=SC2059 # an octal escape
    printf "\\$(printf %o $(($(od -An -tu1 -j "$2" -N 1 "$1") ^ 1)))" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

flip_block() { # BACKUP DIGEST
    # shellcheck disable=SC2046 # two words
    flip_byte $(place_of "$1" "$2")
}

# marked_file FILE MARK: a chunk that can be coded. Its two halves have the texts Marker-MARK-1 and Marker-MARK-2.
marked_file() {
    { head -c 1000 /dev/urandom && printf 'Marker-%s-1' "$2" && head -c 200000 /dev/urandom &&
        printf 'Marker-%s-2' "$2" && head -c 1000 /dev/urandom; } >"$1"
}

# corrupt_marks N PATTERN: changes a byte of each such text in the chunks of a stopped node. Fails if there is none.
corrupt_marks() {
    local file=$work/$1/chunks/data.mdb offset rc=1
    # shellcheck disable=SC2013 # numbers
    for offset in $(grep -aobE "Marker-$2" "$file" | cut -d : -f 1); do
        printf x | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
        rc=0
    done
    return "$rc"
}
