#!/bin/sh
# systemd accepts the units, and reads the recipes in the manual and in the packaged files as they are meant. The commands
# of the two-way sync and the backup work. test_slow_package.sh runs the backup under systemd.
# shellcheck shell=dash source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
cli=$e2e/../../cli
units=$cli/packaging

command -v systemd-analyze >/dev/null || skip 'systemd-analyze is not installed'
for unit in shoal-user.service shoal-sync@.service shoal-backup@.service shoal-backup@.timer; do
    sed 's|^ExecStart=\(env \)\?[^ ]*shoal |ExecStart=/bin/true |' "$units/$unit" >"$unit" # The program must exist.
done
# A wrong setting is only a warning.
expect 0 "systemd loads the units" systemd-analyze verify --man=no ./shoal-backup@.service ./shoal-backup@.timer ./shoal-sync@.service \
    ./shoal-user.service
! grep -h shoal- "$work/stdout" "$work/stderr" || fail "systemd warns of a unit"

! grep -l '^Restart=' "$units"/*.service* | xargs grep -Lx StartLimitIntervalSec=0 | grep . || fail "systemd gives up on these units"

expand() { # UNIT_FILE INSTANCE [ENVIRONMENT_FILE]: the file "words" gets the arguments
    run python3 -B "$e2e/unit_command.py" "$@"
    [ "$status" -ne 77 ] || skip "systemd's library is not installed"
    [ "$status" -eq 0 ] || fail "$1: $(cat stderr)"
    cp stdout words
}

run_words() {
    eval "exec \"\$SHOAL\" $(jq -r @sh words)"
}

# Each recipe must give the words that a shell finds in its value, within the outer single quotes if it has them.
grep -ho "[A-Z3]*_OPTIONS=[^\`|]*" "$cli"/manual/*.md "$units"/*.conf "$units"/*.service | grep -v '^RES_\|%I' | sed 's/" $//' >recipes
[ "$(wc -l <recipes)" -ge 11 ] || fail "recipes are missing: $(cat recipes)"
while read -r recipe; do
    variable=${recipe%%=*}
    command=$(echo "${variable%_OPTIONS}" | tr '[:upper:]' '[:lower:]')
    case $command in
    sync | mirror | backup) unit=$units/shoal-$command@.service ;;
    agent) unit=$units/shoal-agent.service ;;
    *) unit=shoal-$command.service && sed "s/@command@/$command/g; s/@variable@/$variable/; /@[a-z_]*@/d" "$units/gateway.service.in" >"$unit" ;;
    esac
    options=$(printf '%s' "${recipe#*=}" | sed "s/^'\(.*\)'\$/\1/")
    printf '%s\n' "$recipe" >recipe.conf
    expand "$unit" name recipe.conf
    # shellcheck disable=SC2016 # jq expands it
    meant=$(printf '%s' "$options" | xargs jq -nc '$ARGS.positional' --args --)
    jq -e --argjson meant "$meant" '.[-($meant | length):] == $meant' words >/dev/null || fail "$recipe gives $(cat words)"
done <recipes
ok "all recipes keep their words"

found 1 --arcs 1 --replicas 1
mkdir bin Family
# Like notify-send, it refuses an unknown option, and takes backslashes in the body for escapes.
cat >bin/notify-send <<END
#!/bin/sh
options=\$(getopt -o u: -- "\$@") || exit 1
eval "set -- \$options"
printf '%s|' "\$@" | sed 's/\\\\\(.\)/\1/g' >>"$work/notifications"
END
chmod +x bin/notify-send
PATH=$work/bin:$PATH

number=0
for directory in "My Documents" "Anna's files" -Archive; do
    number=$((number + 1))
    mkdir "./$directory"
    : >notifications
    expect 0 "a first run" shoal 1 sync --two-way -- "$directory" "docs/$number/"
    echo text >"$directory/a.conflict-laptop-0123abcd.txt"
    expand "$units/shoal-sync@.service" "$(systemd-escape -- "$directory")"
    background watcher run_words
    wait_for 90 "the unit notifies of $directory" grep -qsF -- "-u|critical|--|Shoal|$directory needs attention: 1 file is in conflict" notifications
    stop watcher
    expect 0 "the command in the notice works" eval "\"\$SHOAL\" $(sed 's/.*run: shoal //; s/|$//' notifications)"
done

mkdir -p .local/bin
ln -s "$SHOAL" .local/bin/shoal
search=$(sed -n "s|^Environment=\"PATH=%h\(.*\)\"|$work\1|p" "$units/shoal-sync@.service")
program=$(sed -n 's/^ExecStart=\(.*\) sync --two-way.*/\1/p' "$units/shoal-sync@.service")
# shellcheck disable=SC2086 # It has two words.
expect 0 "the unit finds a program in ~/.local/bin" env PATH="$search" $program --version

export SHOAL_DATA="$work/1"
echo rent >Family/budget.csv
echo 'SYNC_OPTIONS=Family docs/family/' >old.conf
expand "$units/shoal-sync@.service" family old.conf
background watcher run_words
logs watcher '1 copied'
stop watcher
ok "a file for release 0.8.0 works"

grep '^BACKUP_OPTIONS=./mnt/backup' recipes | sed 's|/mnt/backup/||' >backup.conf
expand "$units/shoal-backup@.service" name backup.conf
(run_words) >backup.log 2>&1 || fail "the command of the backup fails"
expect 0 "the backup has the synced file" "$SHOAL" restore --to restored swarm docs/family/budget.csv
