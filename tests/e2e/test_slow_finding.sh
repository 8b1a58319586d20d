#!/bin/sh
# Sorting and filters, check, share, the status on a terminal, and a fence of another swarm.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

for tool in script curl; do
    command -v "$tool" >/dev/null || skip "$tool is not installed"
done
found 1 --replicas 1 --arcs 4
cd "$work" || exit 1
mkdir -p bin tree/sub tree/cache tree/empty
ln -s "$SHOAL" bin/shoal
export HOME="$work" XDG_CONFIG_HOME="$work/config" SHOAL_DATA="$work/1" PATH="$work/bin:$PATH"
unset -f shoal

prints() { # LINES COMMAND...: single spaces separate the expected words
    local wanted=$1 got
    shift
    "$@" >stdout 2>stderr || fail "$*: $(cat stderr)"
    got=$(xargs <stdout)
    [ "$got" = "$wanted" ] || fail "$*: '$got', not '$wanted'"
}

follow_advice() {
    sh -c "$advice"
}

follow_advice_without_n() {
    sh -c "${advice%% -n *} ${advice#* -n }"
}

advised() { # CODE COMMAND...
    local code=$1
    shift
    expect "$code" "$*" "$@"
    advice=$(sed -n 's/.*: \(shoal .*\)/\1/p' stderr)
    [ -n "$advice" ] || fail "$*: no advice in: $(cat stderr)"
}

# --- ls and du --------------------------------------------------------------------------------------------------------

for pair in b.txt:333 c.pdf:1 a.txt:22 sub/d.txt:4444; do
    printf %s "${pair#*:}" | shoal put - "docs/${pair%:*}" || fail "put $pair"
    sleep 0.01 # for distinct times
done
prints 'docs/a.txt docs/c.pdf docs/b.txt docs/sub/' shoal ls -t docs
prints 'docs/c.pdf docs/a.txt docs/b.txt docs/sub/d.txt' shoal ls -RS --reverse docs
refused 2 'ambiguous.*--recursive' 'an ambiguous abbreviation' shoal ls --re docs
prints "$(shoal ls -H -t docs | xargs)" shoal ls -lht docs
refused 0 'reverse reverses' 'ls -ltr' shoal ls -ltr docs
[ "$(shoal ls --json -S docs/a docs/sub/ | jq -c 'map(.size)')" = '[4,2]' ] || fail "ls of two prefixes"
prints '10 B 4 docs/ 4 B 1 docs/sub/' shoal du -sh docs docs/sub/
prints '10 B 4 docs/' shoal du -s docs/
advised 0 shoal ls 'docs/*.txt'
prints 'docs/a.txt docs/b.txt' follow_advice
advised 3 shoal get 'docs/*.txt' bin
prints '2 fetched, 5 B' follow_advice
advised 3 shoal cp 'docs/*.txt' copies/sub/
prints '2 copied' follow_advice
advised 3 shoal mv 'copies/sub/a*' copies/sub2/
prints '1 moved' follow_advice
prints '3 B 1 copies/sub/' shoal du -sh copies/sub
SHELL=/bin/sh script -qec 'shoal ls Docs/' /dev/null </dev/null | grep -q 'name is docs/' || fail "no hint for Docs/"
advised 3 shoal rm 'docs/*.pdf'
prints 'remove docs/c.pdf' follow_advice
prints '1 removed' follow_advice_without_n

refused 2 "use --only '\*.txt'" "rclone's --include" shoal rm -r --include '*.txt' docs
refused 2 "use --only '\*.txt'" "the AWS CLI's --include" shoal rm -r --exclude '*' --include '*.txt' docs
refused 2 'does not protect' 'a mistyped exclusion' shoal rm -r --exclude A.txt docs
refused 2 'does not protect' 'an exclusion with its bucket' shoal rm -r --exclude docs/a.txt docs
refused 2 'requires -r' 'a filter for one file' shoal rm --min-age 1d docs/a.txt
refused 2 'with a unit' 'a bare size' shoal rm -r --min-size 1 docs
refused 2 'no file can match' 'an empty range' shoal ls --min-age 2d --max-age 1d docs
refused 2 'or filter' 'a filtered total' shoal du --total --only a.txt docs
refused 3 'nothing below' 'a missing folder' shoal rm -r --only a.txt absent
prints '0 removed' shoal rm -r --min-age 1d docs
wait_for 20 'a file ages' sh -c 'shoal ls --min-age 1s docs | grep -q a.txt'
prints '' shoal ls --only a.txt --max-age 0.5s docs
echo x | shoal put - top.tmp
prints top.tmp shoal ls --only '/*.tmp'
prints '1 removed' shoal rm -r --only '/*.tmp' default

# --- filters and check, in each kind of bucket ------------------------------------------------------------------------

echo one | tee tree/a.tmp tree/sub/b.tmp tree/cache/c >tree/keep
random_file tree/sub/large 1100000
ln -s keep tree/link
shoal sse-key add sse.keys first >/dev/null || fail "no master key"
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
for kind in flat:versions=1 files:layout=fs versioned:versioning=enabled sealed:--encrypt sse:sse=default; do
    top=${kind%:*}/t
    expect 0 "bucket $kind" shoal bucket create "${kind%:*}" "${kind#*:}"
    expect 0 "put -r" shoal put -r tree "$top/"
    prints '6 equal, 0 missing, 0 different, 0 unchecked' shoal check tree "$top"
    expect 0 'check --download' shoal check --download tree "$top"
    prints "$top/sub/large" shoal ls --min-size 1100000B --max-size 1100000B --max-age 1h "$top"
    prints "8 B 2 $top/" shoal du -sh --only '*.tmp' "$top"
    expect 0 'get -r' shoal get -r --min-size 1MB "$top" down
    prints 'down down/sub down/sub/large' find down
    prints '3 removed' shoal rm -r --only '*.tmp' --only cache/ "$top"
    prints '0 removed' shoal rm -r --now --max-size 0 "$top"
    prints "$top/ $top/empty/ $top/keep $top/link $top/sub/ $top/sub/large" sh -c "shoal ls -r $top/ | sort"
    expect 0 'undo' shoal undo "$top/a.tmp"
    expect 0 'rm --now' shoal rm -r --now --only b.tmp "$top"
    prints "$top/sub/large" sh -c "shoal ls --versions --only /sub $top | grep -o '$top.*'"

    cp -a tree changed
    echo two >changed/keep
    touch -r tree/keep changed/keep
    mkdir changed/new
    advised 1 shoal check changed "$top"
    [ "$(head -n 4 stdout | xargs)" = 'missing cache/c different keep missing new missing sub/b.tmp' ] ||
        fail "check prints: $(cat stdout)"
    expect 0 "$advice" follow_advice_without_n
    expect 0 'check after the advice' shoal check changed "$top"
    rm -r down changed
done

mkdir parts
refused 1 'no file to compare' 'an empty directory' shoal check parts docs
cat tree/sub/large tree/sub/large >parts/both
expect 0 'compose' shoal compose docs/both flat/t/sub/large flat/t/sub/large
expect 0 'a composed file is equal' shoal check parts docs
expect 0 'put -r' shoal put -r parts copies/parts/
advised 1 shoal check parts/ copies
prints '1 equal, 0 missing, 0 different, 0 unchecked' follow_advice
mkfifo parts/pipe
refused 1 'never stored' 'a pipe' shoal check parts docs
expect 0 'an excluded pipe' shoal check --exclude pipe parts docs
refused 3 'nothing below' 'an empty folder' shoal check parts absent

# --- share ------------------------------------------------------------------------------------------------------------

shoal web --listen 127.0.0.1:0 >web.out 2>web.log &
pids="$pids $!"
wait_for 30 "the dashboard" grep -qs '^ready:' web.out
url=$(grep -o 'http://[0-9.:]*' web.out)
fetch() {
    curl -fsS --noproxy '*' "$@"
}

shoal invite --client --name boss --allow admin | shoal login --as h >/dev/null || fail "no admin login"
shoal invite --client --name writer | shoal login --as writer >/dev/null || fail "no writer's login"
prints "$(shoal du docs/ | xargs)" shoal du -sh docs/ # now the name of a login
for name in 'docs/a b&c#?%+é' default/plain files/shared; do
    { echo shared | shoal put - "$name" && shoal rm "$name" && shoal undo "$name"; } >/dev/null || fail "put $name"
    prints shared fetch "$(shoal share -s h --url "$url" "$name")"
    link=$(shoal share --url "$url" --expire 1h "$name")
    prints shared fetch "$link"
done
prints '{}' fetch -X DELETE -H "Authorization: Bearer $(shoal web token)" "$url/api/shares?id=${link##*=}"
expect 22 'a revoked link' fetch "$link"
link=$(shoal share --url "$url" --expires 1s plain)
wait_for 20 'the link expires' sh -c "curl -s --noproxy '*' '$link' | grep -q expired"
refused 1 'needs admin' 'a writer' shoal share -s writer plain
refused 1 'encrypted' 'an encrypted bucket' shoal share sealed/t/keep
refused 1 'encrypted' 'server-side encryption' shoal share sse/t/keep
refused 3 'docs/a.txt' 'a mistyped name' shoal share docs/a.tx
expect 0 'block public access' shoal kv put s3-system/config bucket/docs/0/public-access \
    '<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>'
refused 1 'blocks public access' 'a blocked bucket' shoal share docs/a.txt

# --- a second swarm ---------------------------------------------------------------------------------------------------

found 2 --replicas 1 --arcs 4 --host left
# shellcheck disable=SC2016 # for the inner shell
fenced='shoal put "$@" --fence "report:$SHOAL_FENCE" tree/keep docs/today'
refused 1 'another swarm' 'a fence of another swarm' shoal lock -d 2 report -- sh -c "$fenced"
refused 1 'another swarm' 'a fence of a login' shoal lock -s h report -- sh -c "$fenced" sh -d 2
expect 3 'nothing is stored' shoal stat docs/today
expect 0 'the same -d' shoal lock -d 2 report -- sh -c "$fenced" sh -d 2
expect 0 'one swarm by two routes' shoal lock -s h report -- sh -c "$fenced"

join 3 2 --host right
join 4 2 --host left
shows_hosts() {
    SHELL=/bin/sh script -qec 'shoal status -d 2' /dev/null </dev/null >screen
    [ "$(sed '1,/^host /d' screen | cut -c 1-11 | xargs)" = 'left * 1 3 right 2' ] && grep -q '^free ' screen
}
wait_for 30 'one table, grouped by host' shows_hosts
cat screen
SHELL=/bin/sh script -qec 'shoal status -l' /dev/null </dev/null | grep -q '^scrub' || fail "status -l is brief"
shoal status | grep -q '^scrub' || fail "the status in a pipe is brief"

unset SHOAL_DATA
shoal init | grep -qF "'shoal node' starts" || fail "init names the default directory"
refused 5 "'shoal node' and" 'the default directory' shoal ls
refused 1 "'shoal node'" 'an import of the default directory' shoal import "$HOME/.local/share/shoal"
refused 5 "'shoal node -d" 'a variable overrides it' env SHOAL_DATA=1 shoal ls -d "$HOME/.local/share/shoal"
