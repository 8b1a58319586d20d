#!/bin/sh
# test_manual.sh [PAGE...]: runs the examples of README.md and cli/manual/, checks every shoal command and option that they
# mention against the help, and checks their relative links.
#
# Each page gets an empty working directory and its own swarm of three nodes: 1 (alpha), 2 (beta) and 3 (gamma). Every
# block fenced as sh runs in order, in a shell of its own with -e and pipefail, with SHOAL_DATA set to node 1, and must exit
# with status 0.
#
# Output is compared through manual_mask.sed. A block fenced as console is a session: its lines that start with "$ " run on a
# terminal, which must then show exactly that block. A text block directly after an sh block quotes whole lines of its output.
# Any other text block needs the marker skip, whose reason names the test that compares it.
#
# Readers do not see the markers, which are HTML comments on a line of their own:
#
#   <!-- test: skip REASON -->  The next block cannot run here. Its commands and options are still checked.
#   <!-- test: exits N -->      The next block must exit with status N.
#   <!-- test: eventually -->   The next block only reads, and is repeated until it succeeds.
#   <!-- test: interrupt -->    The last command of the next block runs until it has printed something.
#   <!-- test: serves -->       The last command of the next block is a node or a gateway; it stays running, on loopback.
#                               Options after "serves" are added to it.
#   <!-- test: varies ERE -->   Also masks the matches of this quoted expression in the next block's output.
#   <!-- test: on N -->         The following blocks use the data directory of node N, which need not exist yet.
#   <!-- test: no_swarm -->     As the first marker: the page founds its own swarm.
#   <!-- test: one_node -->     As the first marker: the page gets a swarm of one node, which starts sooner.
#   <!-- test: COMMAND -->      Any other shell command, to prepare or check an example. It must succeed, and may use lib.sh
#                               and manual_lib.sh.
# shellcheck shell=dash
SHOAL=$(realpath "${SHOAL:?the program to test}")
top=$(cd "$(dirname "$0")/../.." && pwd)

if [ $# -ne 1 ]; then
    [ $# -gt 0 ] || set -- "$top/README.md" "$top"/cli/manual/*.md
    failed=0
    for page; do
        sh "$0" "$page" || [ $? -eq 77 ] || failed=1 # a page that needs root is skipped without it
    done
    exit "$failed"
fi

# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/manual_lib.sh
. "$e2e/manual_lib.sh"
unset -f shoal # markers call the program as the examples do
page=$(realpath "$1")
title=${page#"$top"/}
parsed=$work/parsed
machine=1 mode=plain wanted_status=0 has_swarm='' blocks=0 outputs=0 varying='^$' wrong_outputs=''

# --- commands and links -----------------------------------------------------------------------------------------------

check_commands() {
    local line command options option
    while read -r line command options; do
        case $command in help | version) continue ;; esac # they have no help text
        [ -s "$parsed/help.$command" ] || "$SHOAL" help "$command" >"$parsed/help.$command" 2>&1 ||
            fail "$title:$line: there is no command 'shoal $command'"
        for option in $options; do
            case $option in
            --help) ;;
            --*) grep -qE -- "$option([^a-z-]|\$)" "$parsed/help.$command" ;;
            *) ! echo "${option#-}" | fold -w 1 | while read -r letter; do
                grep -qE -- "[[ ]-[a-z]*${letter}[a-z]*[], ]" "$parsed/help.$command" || echo missing
            done | grep -q . ;;
            esac || fail "$title:$line: the help of 'shoal $command' has no option $option"
        done
    done <"$parsed/commands"
}

anchors() { # FILE: those of its headings, as GitHub derives them
    sed -n 's/^##* //p' "$1" | tr 'A-Z ' 'a-z-' | tr -cd 'a-z0-9_\n-'
}

check_links() {
    local line target file
    while read -r line target; do
        file=$(dirname "$page")/${target%%#*}
        [ -n "${target%%#*}" ] || file=$page
        [ -e "$file" ] || fail "$title:$line: the link to $target leads to no file"
        case $target in
        *'#'*) anchors "$file" | grep -qxF -- "${target#*#}" || fail "$title:$line: the link to $target leads to no heading" ;;
        esac
    done <"$parsed/links"
}

# --- markers ----------------------------------------------------------------------------------------------------------

exits() {
    wanted_status=$1
}

eventually() {
    mode=eventually
}

interrupt() {
    mode=interrupt
}

serves() { # [OPTION...]
    mode=serves hidden_options=$*
}

varies() {
    varying=$1
}

on() {
    machine=$1
    export SHOAL_DATA="$work/$machine"
}

no_swarm() {
    has_swarm=yes
}

one_node() {
    has_swarm=yes
    found 1 --arcs 4 --replicas 1
}

# Each message in the first column of the page's tables occurs in the program. An ellipsis stands for a variable part.
messages_are_real() {
    local missing
    # shellcheck disable=SC2016 # backquotes of Markdown
    sed -n 's/^| `\([^`]*\)` |.*/\1/p' "$page" | sed 's/ *… */\n/g' | grep . >"$parsed/messages" || return 1
    missing=$(while IFS= read -r message; do
        grep -qaF -- "$message" "$SHOAL" || echo "$message"
    done <"$parsed/messages")
    [ -z "$missing" ] || fail "$title quotes messages that the program does not have: $missing"
}

need_swarm() {
    [ -z "$has_swarm" ] || return 0
    has_swarm=yes
    found 1 --arcs 16 --name alpha
    join 2 1 --name beta
    join 3 1 --name gamma
    await_healthy 1 3
}

step() { # LINE COMMAND
    [ "$2" = no_swarm ] || [ "$2" = one_node ] || need_swarm
    eval "$2" || fail "$title:$1: failed: $2"
}

# --- outputs ----------------------------------------------------------------------------------------------------------

masked() { # FILE...
    sed -E -e "/./s~$varying~VARIES~g" -f "$e2e/manual_mask.sed" "$@"
}

is_as_shown() { # LINE
    masked "$work/stdout" "$work/stderr" >"$parsed/printed"
    if [ -f "$parsed/shown.$1" ]; then
        masked "$parsed/shown.$1" | diff - "$parsed/printed"
    elif [ -f "$parsed/quoted.$1" ]; then
        ! masked "$parsed/quoted.$1" | grep . | grep -vxFf "$parsed/printed"
    fi >"$parsed/difference"
}

# The page continues, so that one run reports all outdated outputs.
check_output() { # LINE
    [ -f "$parsed/shown.$1" ] || [ -f "$parsed/quoted.$1" ] || return 0
    outputs=$((outputs + 1))
    ! is_as_shown "$1" || return 0
    wrong_outputs="$wrong_outputs $1"
    echo "--- $title:$1 printed:"
    cat "$work/stdout" "$work/stderr"
    echo "--- which differs from the page in:"
    cat "$parsed/difference"
}

# --- blocks -----------------------------------------------------------------------------------------------------------

# start_block FILE OUTPUT ERRORS [ARGUMENTS]: the last command replaces the shell, so $! is its process.
start_block() {
    sed -z 's/\\\n//g' "$1" | sed "\$s/ *#.*//; \$s/ &\$//; \$s/.*/exec & ${4:-}/" >"$1.exec"
    : >"$2"
    bash -e -o pipefail "$1.exec" </dev/null >>"$2" 2>>"$3" &
    pids="$pids $!"
}

printed_or_gone() { # PID
    [ -s "$work/stdout" ] || gone "$1"
}

run_until_output() { # LINE
    : >"$work/stderr"
    start_block "$parsed/block.$1" "$work/stdout" "$work/block.log"
    local pid=$!
    wait_for 60 "$title:$1: output" printed_or_gone "$pid"
    running "$pid" || fail "$title:$1: the command ended before it was interrupted"
    signal TERM "$pid"
    wait "$pid" 2>/dev/null
}

run_node() { # LINE
    local port=0
    [ ! -f "$work/$machine.port" ] || port=$(cat "$work/$machine.port")
    start_block "$parsed/block.$1" "$work/$machine.out" "$work/$machine.log" "--listen 127.0.0.1:$port $hidden_options"
    echo $! >"$work/$machine.pid"
    await "$machine"
    run cat "$work/$machine.out" "$work/$machine.log"
}

run_once() { # LINE
    if [ ! -f "$parsed/shown.$1" ]; then
        run timeout $((120 * patience)) bash -e -o pipefail "$parsed/block.$1" </dev/null
        return
    fi
    run timeout $((120 * patience)) env SHELL=/bin/sh script -qec "bash -e -o pipefail '$parsed/block.$1'" /dev/null </dev/null
    sed -i 's/\r$//; s/.*\r//; s/\x1b\[K//g' "$work/stdout" # A progress line does not stay on the screen.
}

succeeds() { # LINE
    run_once "$1"
    [ "$status" -eq "$wanted_status" ] && is_as_shown "$1"
}

run_to_end() { # LINE
    run_once "$1"
    [ "$status" -ne "$wanted_status" ] || return 0
    cat "$parsed/block.$1" "$work/stdout" "$work/stderr"
    fail "$title:$1: exit status $status, not $wanted_status"
}

block() { # LINE
    ! grep -qE '^[^#]*\b(sudo|apt|apt-get|dpkg|systemctl|cmake)\b' "$parsed/block.$1" ||
        fail "$title:$1: this block would change the machine; mark it with <!-- test: skip REASON -->"
    [ "$mode" = serves ] || ! grep -qE '^ *shoal node\b' "$parsed/block.$1" ||
        fail "$title:$1: this block starts a node; mark it with <!-- test: serves -->"
    need_swarm
    case $mode in
    interrupt) run_until_output "$1" ;;
    eventually) until_true 60 succeeds "$1" || run_to_end "$1" ;;
    serves) run_node "$1" ;;
    plain) run_to_end "$1" ;;
    esac
    check_output "$1"
    mode=plain wanted_status=0 varying='^$' blocks=$((blocks + 1))
}

mkdir "$parsed" "$work/bin" "$work/home"
awk -v out="$parsed" -f "$e2e/manual.awk" "$page" || fail "$title cannot be parsed"
check_commands

ln -s "$SHOAL" "$work/bin/shoal"
export PATH="$work/bin:$PATH" HOME="$work/home"
cd "$HOME" || fail "there is no working directory"
on 1
# shellcheck disable=SC1091 # written by manual.awk
. "$parsed/steps"
[ -z "$wrong_outputs" ] || fail "$title shows wrong output for the blocks at these lines:$wrong_outputs"
check_links
ok "$title: $blocks blocks run, $outputs outputs, $(wc -l <"$parsed/commands") commands and $(wc -l <"$parsed/links") links checked"
