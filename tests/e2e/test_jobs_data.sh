#!/bin/sh
# A schedule follows its data and pins its code, and the tasks of a job do not replace each other's results.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1" HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

store() { # NAME TEXT
    echo "$2" | "$SHOAL" put - "$1" >/dev/null || fail "cannot store $1"
}

holds() { # NAME WORDS
    [ "$("$SHOAL" cat "$1" | xargs)" = "$2" ] || fail "$1 does not hold '$2': $("$SHOAL" cat "$1")"
}

found 1 --arcs 4
start_agent north --cpus 2
start_agent south --cpus 2

# --- inputs ---

store in/today.csv monday
store code/report 'cat in/today.csv >out/report'
expect 0 "a schedule with a script and data" "$SHOAL" job add report --cron @yearly --in in/today.csv --in code/report \
    --out out/report -- sh code/report
complains 'each run reads the newest in/today.csv'
complains 'code/report is pinned'
job_shows report '.pinned == ["code/report"]' || fail "the pinned inputs are $(job_json report .pinned)"
store code/report 'echo unsigned >out/report'
for day in tuesday wednesday; do
    store in/today.csv "$day"
    expect 0 "the run of $day" "$SHOAL" job run report --wait 60s
    holds out/report "$day"
done
"$SHOAL" rm in/today.csv >/dev/null || fail "cannot remove the input"
refused 126 'in/today.csv' "a run without its input" "$SHOAL" job run report --wait 60s
refused 3 'not in the swarm' "a misspelled input" "$SHOAL" job add typo --cron @yearly --in in/todya.csv -- true

store in/rates first
first=$(stat_json 1 in/rates .version)
store in/rates second
store in/names second
expect 0 "a named version, and a pinned file" "$SHOAL" job add rates --cron @yearly --pin "in/rates@$first" --pin in/names \
    --out out/rates -- sh -c 'cat in/rates in/names >out/rates'
"$SHOAL" job export rates >rates.json || fail "cannot export the job"
expect 0 "its export" "$SHOAL" job apply rates.json
grep -q '^unchanged' stdout || fail "the export differs: $(cat rates.json)"
"$SHOAL" rm --now in/rates >/dev/null || fail "cannot erase the versions"
refused 3 'no such version' "a version that is gone" "$SHOAL" job apply rates.json
store in/names third
expect 0 "its run after both have changed" "$SHOAL" job run rates --wait 60s
holds out/rates 'first second'

store lib/helper.py 'signed'
store tools/filter '#!/bin/sh'
store days/a '#!/bin/sh'
expect 0 "a directory with code, and programs that no rule finds" "$SHOAL" job add hidden --cron @yearly --in lib/ \
    --in tools/filter --in days/ -- sh -c 'grep -qx signed lib/helper.py && ! test -x tools/filter && ! test -x days/a'
store lib/helper.py 'unsigned'
expect 0 "the code stays, and the others are not executable" "$SHOAL" job run hidden --wait 60s

store mixed/query 'signed'
store mixed/today.csv monday
refused 1 'only mixed/query is pinned' "a pinned file in a directory of data" "$SHOAL" job add mixed --cron @yearly --in mixed/ \
    --pin mixed/query -- true
refused 1 'only mixed/ is pinned' "data in a pinned directory" "$SHOAL" job add mixed --cron @yearly --pin mixed/ \
    --in mixed/today.csv -- true
expect 0 "the remedy" "$SHOAL" job add mixed --cron @yearly --pin mixed/ --pin mixed/query -- grep -qx signed mixed/query
store mixed/query 'unsigned'
expect 0 "its run" "$SHOAL" job run mixed --wait 60s

store feed/a.csv monday
set -- feed --cron @yearly --out out/feed -- sh -c 'cd feed && cat *.csv >../out/feed'
expect 0 "a directory of data" "$SHOAL" job add --in feed/ "$@"
store feed/csv.py 'unsigned'
refused 126 'feed/csv.py is a program that the job has not signed' "a module in it" "$SHOAL" job run feed --wait 60s
"$SHOAL" rm feed/csv.py >/dev/null || fail "cannot remove the module"
store_link() { # TARGET
    mkdir -p links && ln -sfn "$1" links/z.csv && "$SHOAL" put -r links feed/ >/dev/null 2>&1 || fail "cannot store a link"
}
store_link ./a.csv
expect 0 "a link to its own file" "$SHOAL" job run feed --wait 60s
holds out/feed 'monday monday'
for target in ../out/feed "$shared/secret"; do
    store_link "$target"
    refused 126 'feed/z.csv is a symbolic link.*--pin' "a link to $target" "$SHOAL" job run feed --wait 60s
done
echo secret >"$shared/secret"
expect 0 "the remedy" "$SHOAL" job add --pin feed/ "$@"
expect 0 "a signed link" "$SHOAL" job run feed --wait 60s
holds out/feed 'monday secret'

store state/count 1
expect 0 "a schedule that reads its own output" "$SHOAL" job add count --cron @yearly --in state/count --out state/count -- \
    sh -c 'echo $(($(cat state/count) + 1)) >state/count'
"$SHOAL" job run count --wait 60s && "$SHOAL" job run count --wait 60s || fail "a later run cannot replace its output"
holds state/count 3

# retry BUCKET STATUS: the inputs change while the first try runs, which then fails.
retry() {
    local bucket=$1 run
    store "$bucket/file" 1 && store "$bucket/dir/a" 2 && store "$bucket/dir/sub/b" 3
    "$SHOAL" job add "$bucket" --cron @yearly --tries 2 --in "$bucket/file" --in "$bucket/dir/" --out out/tries -- sh -c '
        cat "$1/file" $(find "$1/dir" -type f | sort) >out/tries
        [ ! -e "$2.go" ] || exit 0
        touch "$2.started"
        until [ -e "$2.go" ]; do sleep 0.05; done
        exit 1' sh "$bucket" "$shared/$bucket" >/dev/null 2>&1 || fail "cannot add the job $bucket"
    "$SHOAL" job run "$bucket" --wait 60s 2>stderr &
    run=$!
    wait_for 60 "the first try" test -e "$shared/$bucket.started"
    store "$bucket/file" 4 && store "$bucket/dir/a" 5 && store "$bucket/dir/new" 6
    "$SHOAL" rm "$bucket/dir/sub/b" >/dev/null || fail "cannot remove a file"
    touch "$shared/$bucket.go"
    wait "$run"
    [ $? -eq "$2" ] || fail "the second try in $bucket: $(cat stderr)"
    if [ "$2" -eq 0 ]; then
        holds out/tries '1 2 3'
    else
        complains 'has changed since the run began'
    fi
    expect 0 "the next run in $bucket" "$SHOAL" job run "$bucket" --wait 60s
    holds out/tries '4 5 6'
}
"$SHOAL" bucket create tree layout=fs >/dev/null && "$SHOAL" bucket create vault --encrypt >/dev/null 2>&1 &&
    "$SHOAL" bucket create forgetful versions=0 >/dev/null || fail "cannot create the buckets"
retry flat 0
retry tree 0
retry vault 0
retry forgetful 126

# --- outputs ---

seq 4 >list
store res/metrics.json earlier
expect 1 "four tasks that write one file" "$SHOAL" run --name clash --each list --tries 2 --out res/ -- \
    sh -c 'echo "$1" >res/metrics.json; echo "$1" >"res/$1.log"' sh {}
complains 'res/metrics.json is also an output of task [0-3]; put \{\} into its name'
job_shows clash '.counts.succeeded == 1 and .counts.failed == 3' || fail "the tasks are $(job_json clash .counts)"
winner=$(job_json clash '.tasks[] | select(.state == "succeeded") | .task + 1')
holds res/metrics.json "$winner"
[ "$("$SHOAL" ls res/ | xargs)" = "res/$winner.log res/metrics.json" ] || fail "a failed task has stored a file"

for round in first second; do
    expect 0 "the remedy, with retries and a shared directory, for the $round time" "$SHOAL" run --each list --tries 2 --out res/ -- \
        sh -c 'mkdir -m 700 res/empty; echo "$2 $1" >"res/metrics-$1.json"; [ "$SHOAL_TRY" -gt 1 ]' sh {} "$round"
    for item in 1 2 3 4; do
        holds "res/metrics-$item.json" "$round $item"
    done
done

resumes() { # STATUS WHAT FILE [OPTION...]
    local status="$1" what="$2" file="$3"
    shift 3
    expect "$status" "$what" "$SHOAL" run --each two --joblog log --resume --out "$bucket/resumed/" "$@" -- \
        sh -c 'echo "$1" >"$2"' sh {} "$bucket/resumed/$file"
}
seq 2 >two
for bucket in res tree; do
    rm -f log
    resumes 1 "two items that write one file in $bucket" one --name first
    winner=$("$SHOAL" cat "$bucket/resumed/one")
    expect 0 "the removal of their job" "$SHOAL" job rm first
    resumes 1 "the rest of that list" one
    complains 'resumed/one is an output of another item; put \{\} into its name, or remove it'
    holds "$bucket/resumed/one" "$winner"
    cp log unfinished
    resumes 0 "the first remedy" one-{}
    holds "$bucket/resumed/one-$((3 - winner))" $((3 - winner))
    cp unfinished log
    resumes 0 "an item whose success the log lacks replaces its own file" one-{}
    cp unfinished log
    expect 0 "the second remedy" "$SHOAL" rm "$bucket/resumed/one"
    resumes 0 "frees the name" one
    cp unfinished log
    store "$bucket/resumed/other" "no item has written this"
    resumes 0 "any other file is replaced" other
done

expect 1 "two outputs that meet" "$SHOAL" run --each list --out res/{}/own --out res/ -- \
    sh -c 'echo "$1" >"res/$1/own"; [ "$1" -ne 4 ] || { mkdir res/1; echo 4 >res/1/own; }' sh {}
complains 'res/1/own is also an output of task [03]'

printf 'a/\nb/\n' >directories
set -- --each directories -- sh -c 'mkdir -p "nest/$1"; echo "$1" >"nest/$1own"' sh {}
expect 0 "items that are directories" "$SHOAL" run --out nest/{} "$@"
echo a/c/ >>directories
refused 2 'lines 1 and 3 of the list can both write nest/a/c/' "one that lies in another" "$SHOAL" run --out nest/{} "$@"
expect 0 "the remedy" "$SHOAL" run --out nest/ "$@"

expect 0 "the removal of a job" "$SHOAL" job rm clash
! "$SHOAL" ls -r jobs/ | grep /clash/ || fail "its claims remain"
stop_agents
