#!/bin/sh
# The right to use a pool gives no right to the files of its jobs, and none to start them.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

log_in() { # NAME OPTION...
    shoal 1 invite --client --name "$@" | "$SHOAL" login --as "$1" >/dev/null || fail "$1 cannot log in"
}

as() { # LOGIN COMMAND ARGUMENT...: without a job key
    local login=$1 command=$2
    shift 2
    SHOAL_JOB_KEY=$work/absent "$SHOAL" "$command" -s "$login" "$@"
}

store() { # NAME TEXT
    echo "$2" | shoal 1 put - "$1" >/dev/null || fail "cannot store $1"
}

found 1 --arcs 4
log_in boss --allow admin
log_in intern --prefix jobs/default
log_in clerk --prefix jobs/default --prefix hr/ --prefix disk/

# --- copies of inputs and outputs ---

shoal 1 bucket create hr versions=0 >/dev/null && shoal 1 bucket create disk layout=fs >/dev/null &&
    shoal 1 bucket create vault --encrypt >/dev/null 2>&1 || fail "cannot create the buckets"
store hr/salaries 100
store disk/staff/ann 20
store vault/bonus 3
expect 0 "a yearly job" shoal 1 job add pay --cron @yearly --pin hr/salaries --pin disk/staff/ --out hr/report/ -- \
    sh -c 'cat hr/salaries disk/staff/ann >hr/report/all'
files=$(shoal 1 ls jobs/default/pay/)
digest_of() { # NAME
    shoal 1 stat --json "$1" | jq -r .digest
}
# Release 0.4.0 has stored the copies under these names.
staff=$({ printf 'ann\0' && digest_of disk/staff/ann | tr a-f A-F | basenc -d --base16; } | "$SHOAL" digest - | cut -c 1-64)
shoal 1 cp hr/salaries "${files}in/$(digest_of hr/salaries)" >/dev/null &&
    shoal 1 cp disk/staff/ann "${files}in/$staff/ann" >/dev/null || fail "cannot make the copies of release 0.4.0"
shoal 1 ls -r "$files" >copies
[ "$(wc -l <copies)" -eq 4 ] || fail "the copies are: $(cat copies)"
while read -r copy; do
    for command in "cat $copy" "stat $copy" "cp $copy jobs/default/x" "mv $copy jobs/default/x" "compose jobs/default/x $copy"; do
        # shellcheck disable=SC2086 # it has several words
        ! as intern $command >stdout 2>stderr </dev/null || fail "a client of the pool can $command"
    done
done <copies
copy=$(grep /hr/salaries copies)
refused 1 "job's copy" "a copy without the right to its source" as intern cat "$copy"
expect 0 "with that right" as clerk cat "$copy"
prints '100\n'

mkdir many && (cd many && seq 1100 | xargs touch) && shoal 1 put -r many "${copy%salaries}" >/dev/null || fail "cannot store many copies"
store "${files}visible" 1
for prefix in jobs/ "$files"; do
    expect 0 "a listing of $prefix skips more than a page of copies" as intern ls -r "$prefix"
    prints "${files}visible\n"
done

secret=$(shoal 1 key --json new viewer | jq -r '"\(.access_key):\(.secret_key)"')
shoal 1 key allow viewer jobs --read >/dev/null || fail "cannot create an S3 key"
"$SHOAL" s3 -d "$work/1" --listen 127.0.0.1:0 >s3.out 2>s3.log &
pids="$pids $!"
wait_for 60 "the gateway" grep -qs ^ready: s3.out
s3_status() { # NAME
    curl -s -o /dev/null -w '%{http_code}' --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$secret" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$(grep -o 'http://[0-9.:]*' s3.out)/$1"
}
[ "$(s3_status "${files}visible") $(s3_status "$copy")" = '200 403' ] || fail "S3 does not hide only the copies"

store hr/salaries 999
store disk/staff/ann 99
start_agent limited -s clerk --address 127.0.0.1
expect 0 "an agent with prefixes reads the copies, and publishes" as boss job run pay --wait 60s
[ "$(shoal 1 cat hr/report/all | xargs)" = '100 20' ] || fail "the job has not used its copies"
expect 0 "an output in a file system" shoal 1 run --out disk/sum -- sh -c 'echo 120 >disk/sum'
! shoal 1 ls -r --versions jobs/ | grep /out/ || fail "a published output has left a copy"
shoal 1 bucket set jobs keep=1h >/dev/null || fail "cannot set a retention time"
expect 0 "a run while the bucket of jobs keeps old versions" as boss job run pay --wait 60s
staged=$(shoal 1 ls -r --versions "${files}task/" | grep /out/) || fail "the output has no old version"
refused 1 "job's copy" "the old version of an output" as intern get --version "${staged%% *}" "${staged##* }" fetched
! as intern undo "${staged##* }" 2>stderr || fail "a client of the pool restores an output"
! as intern ls -r --versions "$files" | grep /out/ || fail "a client of the pool lists an output"
stop_agents

"$SHOAL" sse-key add sse.keys first >/dev/null 2>&1 || fail "cannot create a master key"
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
start_agent ant -d "$work/1"
refused 126 'cannot be an input' "a copy as the input of another job" shoal 1 run --in "$copy" -- true
shoal 1 rm -r --now "${files}from/" >/dev/null || fail "cannot remove the copies"
expect 0 "a job with only the copies of release 0.4.0" as boss job run pay --wait 60s

long=hr/$(seq -s / 1000 1198)
store "$long" 4
expect 0 "an encrypted input, and a long name" shoal 1 job add odd --cron @yearly --pin vault/bonus --pin "$long" -- true
complains 'vault/bonus: its bucket is encrypted'
[ "$(shoal 1 cat "$(shoal 1 ls -r jobs/default/odd/)")" = 4 ] || fail "the copies are: $(shoal 1 ls -r jobs/default/odd/)"
store "$long" 5
expect 0 "its run" as boss job run odd --wait 60s

tabbed=$(printf 'hr/a\tb')
mkdir -p "$tabbed.d" && echo 8 >"$tabbed" && echo 9 >"$tabbed.d/c" && shoal 1 put -r hr hr/ >/dev/null || fail "cannot store a tree"
expect 0 "inputs whose names 'put' has escaped" shoal 1 run --in "$tabbed" --in "$tabbed.d/" -- cat "$tabbed" "$tabbed.d/c"
prints '8\n9\n'
expect 0 "a schedule that follows them" shoal 1 job add tabs --cron @yearly --in "$tabbed" --in "$tabbed.d/" -- cat "$tabbed" "$tabbed.d/c"
expect 0 "its run" as boss job run tabs --wait 60s
expect 0 "a job that keeps one" shoal 1 job add tab --cron @yearly --pin "$tabbed" -- grep 8 "$tabbed"
shoal 1 kv get jobs/default job/tab/spec | grep -aq 'shoal-0\.6' || fail "the job's needs differ from those of an equal stored job"
expect 0 "the removal of the original" shoal 1 rm "$tabbed"
expect 0 "its run" as boss job run tab --wait 60s

expect 0 "a removal by a client that cannot list the copies" as intern job rm tab
complains 'some may remain'
expect 0 "its remedy" shoal 1 rm -r --now "$(sed -n "s/.*'shoal rm -r --now \(.*\)'\$/\1/p" stderr)"
! shoal 1 ls -r --versions jobs/ | grep /tab/ || fail "a copy remains"

shoal 1 bucket create sealed versions=0 sse=default >/dev/null || fail "cannot create a bucket with SSE-S3"
store sealed/rate 6
expect 0 "an input with SSE-S3" shoal 1 job add rate --cron @yearly --pin sealed/rate -- grep 6 sealed/rate
[ "$(stat_json 1 "$(shoal 1 ls -r jobs/default/rate/)" .encryption)" = SSE-S3 ] || fail "its copy is plain text"
store sealed/rate 7
expect 0 "its run" as boss job run rate --wait 60s

# --- runs and restarts ---

audited() { # PATTERN
    grep -qE " audit: $1\$" 1.log || fail "no audit event matches: $1"
}

"$SHOAL" job key --key other.key >/dev/null 2>&1
expect 0 "a service" shoal 1 job add web --wait 60s -- sleep 600
for request in run:pay restart:web; do
    verb=${request%:*} job=${request#*:}
    before=$(shoal 1 job show --json "$job" | jq .tasks)
    refused 1 'needs admin access' "$verb without a key" as intern job "$verb" "$job"
    refused 1 'needs admin access' "$verb with an untrusted key" as intern job "$verb" "$job" --key other.key
    [ "$(shoal 1 job show --json "$job" | jq .tasks)" = "$before" ] || fail "a refused $verb has changed the job"
    expect 0 "$verb with a trusted key" "$SHOAL" job -s intern "$verb" "$job" --wait 60s
    audited "client intern: $verb job $job of pool default with the key [0-9a-f]{8}"
    expect 0 "$verb by an admin with an untrusted key" as boss job "$verb" "$job" --key other.key --wait 60s
    audited "client boss: $verb job $job of pool default"
done
refused 1 'needs admin access' "an approval as a plain key" as intern kv put jobs/default job/pay/approval x
echo '{"space": "jobs/default", "then": [{"put": "job/pay/approval", "value": "x"}, {"file": "jobs/default/x", "text": ""}]}' >txn.json
refused 1 'needs admin access' "the same together with a file" as intern txn txn.json

shoal 1 job add open --cron @yearly --allow-run -- true >/dev/null && shoal 1 job export open >open.json || fail "cannot add a job"
expect 0 "an exported job keeps its consent" shoal 1 job apply open.json
prints 'unchanged job open; its next run is at '"$(shoal 1 job show --json open | jq -r .next)"'\n'
expect 0 "a run with that consent" as intern job run open --wait 60s
audited 'client intern: run job open of pool default'

stop_agents
