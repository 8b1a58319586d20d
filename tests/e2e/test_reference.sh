#!/bin/sh
# The help texts, and the man page and completions that the build generates from them (cli/reference).
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

reference=$(cd "$(dirname "$SHOAL")/reference" && pwd) || fail "the build has no reference directory"
for tool in zsh fish mandoc; do
    command -v "$tool" >/dev/null || skip "$tool is not installed"
done
export HOME=$work XDG_CONFIG_HOME=$work XDG_DATA_HOME=$work
mkdir "$work/cwd" "$work/functions"
: >"$work/cwd/zfile" # must not be offered as the value of --zone
cp "$reference/shoal.zsh" "$work/functions/_shoal"
cd "$work/cwd" || exit 1
commands=$("$SHOAL" help | sed -n 's/^  shoal \([^ ]*\).*/\1/p')

# --- help -------------------------------------------------------------------------------------------------------------

[ -z "$(echo "$commands" | sort | uniq -d)" ] || fail "the overview lists a command twice"
"$SHOAL" help | head -n 10 | grep -qF 'shoal node --join TICKET' || fail "the overview does not begin with the first steps"
expect 2 "no command" "$SHOAL"
grep -qx 'First steps:' "$work/stderr" || fail "shoal without a command does not print the first steps"
for pair in stauts:status STATUS:status buckets:bucket invit:invite pur:put; do
    refused 2 "the most similar is '${pair#*:}'" "the typing error ${pair%:*}" "$SHOAL" "${pair%:*}"
done
for word in frobnicate x '' "status$(printf '%0100d' 0)"; do
    refused 2 "unknown command '$word'; see" "a word that resembles no command" "$SHOAL" "$word"
done
refused 2 'shoal node --join TICKET' "shoal join" "$SHOAL" join ticket
refused 2 'shoal invite' "shoal help join" "$SHOAL" help join

contains() { # TEXT PART
    case $1 in *"$2"*) return 0 ;; esac
    return 1
}

# The unknown options stop the command before it does anything. The first may be taken as the value of OPTION.
accepts() { # COMMAND OPTION
    ! contains "$("$SHOAL" "$1" "$2" --no-such-option --no-such-option 2>&1 </dev/null)" "unknown option $2;"
}

# Prints the options that the files may define: each string that could be a long option, and the short options.
candidates_in() { # FILE...
    grep -ohE '"[a-z][a-z0-9-]+"' "$@" | sed 's/"\(.*\)"/--\1/' | sort -u
    sed -n 's/.*_SHORT[A-Z_]* "\([^"]*\)".*/\1/p' "$@" | grep -o '[a-zA-Z]' | sort -u | sed 's/^/-/'
}

cli=$e2e/../../cli
shared=$(candidates_in "$cli/term/command.h" "$cli/tree/copy/options.h")
problems=
for command in $commands; do
    case $command in help | version) continue ;; esac
    run "$SHOAL" "$command" --no-such-option
    [ "$status" -eq 2 ] || fail "$command accepts an unknown option"
    listed=$("$SHOAL" help "$command" | sed -En '/^  -/ { s/^  //; s/  .*//; s/,//g; p }' | tr ' ' '\n' |
        grep '^-.' | tr '\n' ' ')
    for option in $listed; do
        accepts "$command" "$option" || problems="$problems $command rejects $option;"
    done
    source=$(grep -l "^const struct cli_command command_$(echo "$command" | tr - _) = " "$cli"/cmd/*.c "$cli"/daemon/*.c "$cli"/recovery/*.c "$cli"/recovery/*/*.c) ||
        fail "no file defines the command $command"
    [ "$command" != node ] || source=$cli/daemon/node_options.c
    for option in -d $shared $(candidates_in "$source"); do
        # An abbreviation of a listed option counts as listed.
        if ! contains " -h --help $listed" " $option" && accepts "$command" "$option"; then
            problems="$problems the help of $command omits $option;"
        fi
    done
done
[ -z "$problems" ] || fail "$problems"
ok "each command accepts exactly the options in its help"

examples_of() { # COMMAND...: as a page for test_manual.sh
    echo '```sh'
    for command; do
        "$SHOAL" help "$command" | sed -n '/^Examples*:$/,$s/^    shoal /shoal /p' | grep . || echo "false # $command has no example"
    done
    echo '```'
}

{
    echo '<!-- test: mkdir project && echo x | tee report.pdf >project/main.c && ln -s /bin/cat job.sh -->'
    examples_of put get ls share cp mv rm undo sync check bucket kv lock queue invite backup restore
    echo '<!-- test: skip it needs agents -->'
    examples_of run
} >"$work/examples.md"
sh "$e2e/test_manual.sh" "$work/examples.md" || fail "an example in the help does not work"

# --- man page ---------------------------------------------------------------------------------------------------------

mandoc -Tlint -Wwarning "$reference/shoal.1" || fail "mandoc reports problems in the man page"
page=$(mandoc -Tascii "$reference/shoal.1" | sed 's/.\x08//g' | tr -d ' \n')
for command in $commands; do
    help=$("$SHOAL" help "$command" | tail -n +2 | tr -d ' \n')
    contains "$page" "$help" || fail "the man page differs from the help of $command"
done
ok "the man page contains the help of every command"

# --- completions ------------------------------------------------------------------------------------------------------

# Each function prints the completions of the last word of LINE, one on each line.
in_bash() { # LINE
    bash -s "$reference/shoal.bash" "$1" <<'END'
. "$1"
read -ra COMP_WORDS <<<"${2//=/ = }"
[[ $2 != *' ' ]] || COMP_WORDS+=('')
COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
_shoal
printf '%s\n' "${COMPREPLY[@]}"
END
}

in_fish() { # LINE
    # shellcheck disable=SC2016 # fish expands these
    fish --no-config -c 'source $argv[1]; complete -C $argv[2]' "$reference/shoal.fish" "$1" | cut -f1
}

in_zsh() { # LINE
    zsh -f "$e2e/complete.zsh" "$work/functions" "$1"
}

completes() { # SHELL LINE EXPECTED
    local got
    got=$("in_$1" "$2" | sort -u | grep . | paste -sd " ")
    [ "$got" = "$3" ] || fail "$1 completes '$2' with '$got', not '$3'"
}

for shell in bash zsh fish; do
    completes $shell 'shoal ' "$(echo "$commands" | sort | paste -sd " ")"
    completes $shell 'shoal -d kv ok' 'ok-to-stop'
    completes $shell 'shoal help sem' 'semaphore'
    completes $shell 'shoal lock re' 'release renew'
    completes $shell 'shoal service re' 'register resolve'
    completes $shell 'shoal queue -d x p' 'pop push'
    completes $shell 'shoal kv get wa' ''
    completes $shell 'shoal --data=x put --if' '--if-absent --if-version'
    completes $shell 'shoal node --log ' 'json text'
    completes $shell 'shoal node --zone z' ''
    ok "$shell completes commands, subcommands, options and their values"
done
