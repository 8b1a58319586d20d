# Shared by the tests of a release's commands. Source it after tests/e2e/lib.sh, with $release set to a fixture set.
# shellcheck shell=dash disable=SC2154,SC2034 # Variables are shared with those scripts.
cd "$work" || exit 1
export SHOAL_DATA="$work/1" XDG_CONFIG_HOME="$work/config"
mkdir json

exits() { # CODE ARGUMENT...
    local wanted=$1
    shift
    run "$SHOAL" "$@" </dev/null
    [ "$status" -eq "$wanted" ] || fail "shoal $*: exit status $status, not $wanted: $(cat stderr)"
}

pin() { # LABEL ARGUMENT...: the command succeeds, and its JSON is checked at the end
    local label=$1
    shift
    exits 0 "$@"
    mv stdout "json/$label"
}

serve() { # COMMAND READY-PATTERN: the pattern ends before the address, which is left in $url
    "$SHOAL" "$1" --listen 127.0.0.1:0 >"$1.out" 2>"$1.log" &
    pids="$pids $!" servers="${servers:-} $!"
    wait_for 60 "shoal $1 prints its ready: line" grep -qxE "${2}127\.0\.0\.1:[0-9]+" "$1.out"
    url=$(sed 's/.* //' "$1.out")
}

# compare FILE: standard input has at least the lines of that file of the set. The JSON type null matches any type.
compare() {
    local pinned=$e2e/../compat/$release/$1
    sort -u >present
    [ -z "${RECORD:-}" ] || cp present "$pinned"
    [ -s present ] && [ -s "$pinned" ] && awk '
        NR == FNR { has[$0]; has[$1 " " $2]; next }
        !($0 in has || ($1 " " $2 " null") in has || ($3 == "null" && ($1 " " $2) in has)) { print; missing = 1 }
        END { exit missing }' present "$pinned"
}

compare_json() {
    (cd json && jq -r -f "$e2e/../compat/json_fields.jq" -- *) | compare json.txt ||
        fail "these JSON fields are missing, or have other types"
}
