#!/bin/sh
# Updates of services, failures that must show, and the features of lists, with one node.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null

listed_as() { # JOB PATTERN
    "$SHOAL" job ls | grep -E "^$1 " | grep -qE -- "$2" || fail "expected '$2' for $1 in: $("$SHOAL" job ls)"
}

has_metric() { # METRIC JOB VALUE
    "$SHOAL" job ls --metrics | grep -qxF "shoal_job_$1{pool=\"default\",name=\"$2\"} $3" ||
        fail "$1 of $2 is not $3: $("$SHOAL" job ls --metrics)"
}

found 1 --arcs 4
start_agent ant --cpus 4

# --- updates, with one agent ---

expect 0 "a service" "$SHOAL" job add one --timeout 1h --signal INT --wait 60s -- sleep 600
token=$(job_json one '.tasks[0].token')
expect 0 "the same again" "$SHOAL" job add one --signal INT --timeout 1h --wait 60s -- sleep 600
prints 'unchanged job one\n'
refused 1 'rolled back: .*slep' "a typo" "$SHOAL" job add one --wait 60s -- slep 600
job_shows one ".command[0] == \"sleep\" and .tasks[0].token == $token and .tasks[0].ready" ||
    fail "the working instance was replaced: $(job_json one .)"
listed_as one '1/1 ready, rolled back'
has_metric update_failed one 1
"$SHOAL" job export one >one.json || fail "cannot export"
expect 0 "the exported file changes nothing" "$SHOAL" job apply one.json --wait 60s
prints 'unchanged job one\n'
has_metric update_failed one 0
expect 0 "a restart" "$SHOAL" job restart one --wait 60s
job_shows one ".tasks[0].token > $token and .tasks[0].ready" || fail "the instance has not restarted"

echo '{"name": "three", "count": 3, "cpus": 0.25, "env": ["A=1"], "movable": false, "command": ["sleep", "600"]}' >three.json
expect 0 "a file on standard input" "$SHOAL" job apply - --wait 60s <three.json
refused 1 'rolled back: .*exit status 3' "a version that dies after it was ready" \
    "$SHOAL" job add three --count 3 --min-healthy 1h --wait 60s -- sh -c 'sleep 2; exit 3'
job_shows three '.environment == ["A=1"] and .cpus == 0.25 and ([.tasks[] | select(.attempts == 1)] | length == 2)' ||
    fail "the update has gone on: $(job_json three .)"
echo '{"name": "x", "key": "other.key", "command": ["true"]}' >bad.json
refused 2 '"key" is no option' "a file that chooses the key" "$SHOAL" job apply bad.json
echo '{"name": "x", "count": 0, "command": ["true"]}' >bad.json
refused 2 'count takes a number' "a file with a bad value" "$SHOAL" job apply bad.json

touch "$shared/well"
expect 0 "a service with a check" "$SHOAL" job add checked --check "cat $shared/well" --check-every 100ms --wait 60s -- sleep 600
rm "$shared/well"
await_job checked "the reason of the check shows" '.last_result // "" | test("health check fails: .*No such file")'
listed_as checked '0/1 ready, failing'
has_metric failing checked 1
touch "$shared/well"
await_job checked "the reason goes" '.tasks[0].ready and .tasks[0].message == null'

"$SHOAL" job key --key other.key >/dev/null 2>&1
expect 0 "an update that no agent trusts" "$SHOAL" job add one --key other.key -- sleep 601
complains 'does not trust'
listed_as one '1/1 ready, 1 outdated, no agent fits'
has_metric instances_outdated one 1
"$SHOAL" job rm one && "$SHOAL" job rm three || fail "cannot remove the services"

# --- schedules ---

"$SHOAL" bucket create tools versions=0 >/dev/null && echo 'echo first' | "$SHOAL" put - tools/run.sh >/dev/null ||
    fail "cannot store a script"
expect 0 "a schedule with an input" "$SHOAL" job add daily --cron @yearly --in tools/run.sh -- sh tools/run.sh
echo 'exit 4' | "$SHOAL" put - tools/run.sh >/dev/null || fail "cannot replace the script"
expect 0 "its run after the input was replaced" "$SHOAL" job run daily --wait 60s
has_metric failing daily 0
for version in 5 6; do
    echo "exit $version" | "$SHOAL" put - tools/run.sh >/dev/null || fail "cannot replace the script"
    expect 0 "the new input" "$SHOAL" job add daily --cron @yearly --in tools/run.sh -- sh tools/run.sh
done
[ "$("$SHOAL" ls -r jobs/default/daily/ | grep -c /from/)" -eq 2 ] || fail "copies of old inputs pile up"
expect 6 "a run that fails" "$SHOAL" job run daily --wait 60s
listed_as daily 'last run failed'
job_shows daily '.last_result == "exit status 6" and .last_success != null' || fail "the history is: $(job_json daily .)"
has_metric failing daily 1
expect 0 "a schedule that no agent trusts" "$SHOAL" job add daily --cron @yearly --key other.key -- true
prints 'updated job daily\n'
complains 'does not trust'
has_metric blocked daily 1
refused 4 'no agent fits' "a run of it" "$SHOAL" job run daily

# --- standard input, a closed terminal, and drained agents ---

echo data >data
expect 0 "input for a detached job" "$SHOAL" run --detach -- cat <data
complains 'gets no standard input'
expect 0 "with --stdin" "$SHOAL" run --detach --stdin --name fed -- cat <data
"$SHOAL" job wait fed && [ "$("$SHOAL" job logs fed)" = data ] || fail "the input has not arrived"

seq 2 >two
env --default-signal=HUP "$SHOAL" run --name hung --each two -- \
    sh -c 'until [ -e "$1/go" ]; do sleep 0.05; done' sh "$shared" {} &
runner=$! pids="$pids $!"
await_job hung "the list starts" '.counts.running == 2'
signal HUP "$runner"
wait "$runner"
touch "$shared/go"
expect 0 "a list outlives its terminal" "$SHOAL" job wait hung --wait 60s

start_agent bee --cpus 1
"$SHOAL" agent drain bee >/dev/null || fail "cannot drain"
expect 0 "--all with a drained agent" "$SHOAL" run --all -- echo here
prints 'ant: here\n'
complains 'agent bee is draining'
"$SHOAL" agent drain bee --cancel >/dev/null || fail "cannot end the drain"
"$SHOAL" run --all --name wide --cpus 2 -- true 2>wide.log &
pids="$pids $!"
wait_for 60 "--all names the agent that it waits for" grep -q 'waiting: agent bee: .*CPUs' wide.log
"$SHOAL" job stop wide || fail "cannot stop the job"

# --- lists ---

seq 6 >six
expect 0 "-j" "$SHOAL" run --each six -j 2 --progress -- sh -c \
    'mkdir "$1/slot$SHOAL_ITEM" && sleep 0.1 && ls "$1" | grep -c slot && rmdir "$1/slot$SHOAL_ITEM"' sh "$shared"
[ "$(sort -n stdout | tail -n 1)" -le 2 ] || fail "more than two tasks have run at once: $(cat stdout)"
complains '6/6 done, 0 failed'
expect 1 "--halt" "$SHOAL" run --name halted --each six -j 1 --halt --joblog log -- sh -c 'echo $1; [ $1 != 3 ]' sh {}
prints '1\n2\n3\n'
[ "$(cut -f 2,3,7 log | sed -n '3,5p' | paste -s | tr '\t' ' ')" = 'succeeded 0 2 failed 1 3 stopped - 4' ] ||
    fail "the log is: $(cat log)"
"$SHOAL" job items halted | sort >stored.log && sort log | cmp -s - stored.log || fail "the stored log is: $(cat stored.log)"
printf '9\tsucceeded\t0\tan' >>log
expect 0 "--resume, after a torn line" "$SHOAL" run --each six --joblog log --resume -- echo {}
prints '3\n4\n5\n6\n'
complains 'incomplete line'
expect 0 "nothing remains" "$SHOAL" run --each six --joblog log --resume -- false {}
refused 1 'another kind of file' "the list in place of the log" "$SHOAL" run --each six --joblog two --resume -- echo {}
refused 1 'another kind of file' "the same without --resume" "$SHOAL" run --each six --joblog six -- echo {}
cp log log.before
! "$SHOAL" run --name halted --each six --joblog log --in absent/{} -- true 2>/dev/null && cmp -s log log.before ||
    fail "a refused list has changed the log"

printf '%s\0' 'a b' ' a b ' 'Müller\x41' 1 >finished
printf 'new\0' | cat finished - >all
expect 0 "a log for editors" "$SHOAL" run --each finished --null -j 1 --joblog original -- true {}
resume() {
    "$SHOAL" run --each all --null --joblog log --resume -- echo {}
}
for editor in 'sed "s/$/\r/"' 'tr "\n" "\r"' 'sed "1s/^/\xef\xbb\xbf/"' 'head -c -1' 'sed "s/$/ \t/"' 'sed "s/ *$//"' \
    expand 'sed G' sort 'iconv -f UTF-8 -t UTF-16' 'cat; head -c 99 /dev/zero'; do
    sh -c "$editor" <original >log
    expect 0 "a log after $editor" resume
    prints 'new\n'
    run resume
    complains 'every item has succeeded'
done
iconv -f UTF-8 -t LATIN1 original >log
expect 0 "an item whose text has changed" resume
complains 'line 4: .* not in the list'
sed '3s/\t/\n/3' original >log
refused 1 'line 3: expected the seven columns' "a wrapped line" resume
printf '10\0' >>all
head -c -1 original >log
refused 1 'line 5: .* start of another' "a last item that may be torn" resume

seq -f 'item %020g' 300 >many
expect 1 "a list that keeps no successful tasks" "$SHOAL" run --name many --each many --joblog log -- \
    test {} != "$(sed -n 7p many)"
[ "$(grep -c succeeded log)" -eq 299 ] && [ "$("$SHOAL" job items many | grep -c succeeded)" -eq 299 ] ||
    fail "the logs are incomplete"
expect 0 "only its failed item" "$SHOAL" run --each many --joblog log --resume -- echo {}
sed -n 7p many | cmp -s - stdout || fail "these items have run: $(cat stdout)"

echo a/b.txt >path
expect 0 "the parts of a path" "$SHOAL" run --each path --template -- echo '{.}' '{/}' '{//}' '{/.}' '{{}}'
prints 'a/b b.txt a b {}\n'
expect 0 "the same without --template" "$SHOAL" run --each path -- echo {} '{.}'
prints 'a/b.txt {.}\n'
complains 'only with --template'

latin=$(printf 'M\374ller')
mkdir -p tree/deep && echo 1 >"tree/$latin.txt" && echo 2 >tree/deep/b.txt && "$SHOAL" put -r tree tree/ >/dev/null ||
    fail "cannot store a tree"
(cd tree && find . -type f -print0) >found
expect 0 "the output of find" "$SHOAL" run --each found --null --template --in 'tree/{}' --out 'copy/{.}.new' -- \
    cp 'tree/{}' 'copy/{.}.new'
"$SHOAL" get -r copy/ copy >/dev/null && [ "$(cat "copy/$latin.new" copy/deep/b.new | paste -s)" = "$(printf '1\t2')" ] ||
    fail "the outputs are: $(find copy)"
expect 0 "directories" "$SHOAL" run --in tree/ --out whole/sub/ -- cp -r tree/. whole/sub
"$SHOAL" get -r whole/sub/ whole >/dev/null && diff -r tree whole || fail "the directory has changed"
shape() { (cd "$1" && find . -mindepth 1 -printf '%p %M %l\n' | sort); }
mkdir -p shaped/empty shaped/private && echo 1 >shaped/private/file && chmod 700 shaped/private &&
    chmod 440 shaped/private/file && ln -s /etc shaped/etc && "$SHOAL" put -r shaped shaped/ >/dev/null &&
    "$SHOAL" bucket create shaped-fs layout=fs >/dev/null || fail "cannot store a tree"
for output in shaped-flat shaped-fs; do
    expect 0 "links, modes and empty directories" "$SHOAL" run --in shaped/ --in shaped/private/file --out "$output/" -- \
        cp -a shaped/. "$output"
    "$SHOAL" get -r "$output/" "$output" >/dev/null && [ "$(shape shaped)" = "$(shape "$output")" ] ||
        fail "the tree has become: $(shape "$output")"
done
expect 0 "a schedule with a link" "$SHOAL" job add linked --cron @yearly --pin shaped/ -- test -L shaped/etc -a -d shaped/empty
printf /etc | "$SHOAL" put - shaped/etc >/dev/null || fail "cannot replace the link"
expect 0 "its copy has the link" "$SHOAL" job run linked --wait 60s
"$SHOAL" rm -r jobs/default/linked/ >/dev/null || fail "cannot remove the copy"
expect 126 "the signature covers the type of a file" "$SHOAL" job run linked --wait 60s
complains 'does not match'
refused 1 'not a regular file' "a pipe in a directory" "$SHOAL" run --out odd/ -- mkfifo odd/pipe
refused 1 'Permission denied' "a file that the job cannot read" "$SHOAL" run --out odd/ -- install -m 0 /dev/null odd/key
refused 1 'symbolic link' "a link in place of a directory" "$SHOAL" run --out odd/ -- sh -c 'rmdir odd; ln -s /etc odd'
refused 3 'has no files' "a missing directory" "$SHOAL" run --in tree/none/ -- true
expect 0 "a schedule with a directory" "$SHOAL" job add daily --cron @yearly --pin tree/deep/ -- sh -c 'exit $(cat tree/deep/*)'
echo 3 | "$SHOAL" put - tree/deep/c.txt >/dev/null || fail "cannot add a file"
expect 2 "its run after the directory has changed" "$SHOAL" job run daily --wait 60s
kept=$("$SHOAL" ls -r jobs/default/daily/ | sed -n 's|/b.txt$||p')
"$SHOAL" rm tree/deep/c.txt >/dev/null && echo 9 | "$SHOAL" put - "$kept/planted" >/dev/null || fail "cannot plant a file"
expect 0 "a version that counts its files" "$SHOAL" job add daily --cron @yearly --pin tree/deep/ -- \
    sh -c 'exit $(ls tree/deep | wc -l)'
expect 1 "a file that was added to the job's copy is not fetched" "$SHOAL" job run daily --wait 60s
complains 'exit status 1'

stop_agents
