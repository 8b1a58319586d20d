#!/bin/sh
# mutate.sh [options] BUILD: breaks one rule at a time and shows that the simulator or a test notices. Reads
# mutations.txt beside this script; writes below BUILD/mutants and nowhere else.
#
#   --only NAME,...   these mutations, not all
#   --sample N        N of the mutations whose "caught:" line is only a scenario or a test, as tests/sample.sh selects them;
#                     no other scenario and no seeded run is tried
#   --seeds N         bound: so many seeds of each of the runs below (40)
#   --limit N         bound: so many seconds of those runs for one mutation (240)
#   --plays REGEX     only scenarios with such a name
#   --jobs N          so many mutations at once (1)
#   --check           only see whether every mutation still applies
#   --list            the mutations and the rules they break
#
# BUILD is a tree of Ninja with shoal-simnet in it, as it is in the sources now. The one file that a mutation changes is
# compiled again, and linked in front of the libraries. These runs are tried, up to the first that fails with the mutation
# and passes without it: the one in the "caught:" line; its scenario with other seeds; every scenario; seeded runs, short
# ones first. If the "caught:" line names a test, only that test runs. Of each mutation one line says
#
#   run       the arguments of that run, or -
#   by        who noticed: "outside", a checker of the simulator; "inside", the node's own CHECKs; "death", a
#             crash; "hang", a run without end; "test", the named test
#
# Exit status: how many mutations nobody noticed, at most 100; 120 when something else is wrong.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
list=$here/mutations.txt
only= seeds=40 limit=240 plays=. jobs=1 build= one= check= sample=
tab=$(printf '\t')

trouble() {
    echo "mutate.sh: $*" >&2
    exit 120
}

while [ $# -gt 0 ]; do
    case $1 in
    --only) only=$2 && shift ;;
    --sample) sample=$2 plays='^$' seeds=0 && shift ;;
    --seeds) seeds=$2 && shift ;;
    --limit) limit=$2 && shift ;;
    --plays) plays=$2 && shift ;;
    --jobs) jobs=$2 && shift ;;
    --check) check=1 ;;
    --one) one=$2 && shift ;; # for this script itself: in a process of its own
    --list) exec awk '/^= / { name = substr($0, 3) } /^rule: / { printf "%-28s %s\n", name, substr($0, 7) }' "$list" ;;
    -*) trouble "what is $1?" ;;
    *) build=$1 ;;
    esac
    shift
done
[ -x "$build/shoal-simnet" ] || trouble "no shoal-simnet in '$build': cmake --preset dev && cmake --build --preset dev"
build=$(cd "$build" && pwd)
[ -f "$build/build.ninja" ] || trouble "'$build' is not a tree of Ninja"
export CCACHE_DISABLE=1 # what is compiled here is not compiled again

field() { # NAME FIELD
    awk -v name="= $1" -v field="$2: " '
        /^= / { found = $0 == name }
        found && index($0, field) == 1 { print substr($0, length(field) + 1); exit }' "$list"
}

# The file with each hunk of the mutation exchanged: whole lines, which must be there exactly once.
mutated() { # NAME FILE
    awk -v name="= $1" '
        function exchange(   at) {
            if (old == "") return
            at = index(text, "\n" old)
            if (at == 0 || index(substr(text, at + 1), "\n" old) != 0) { wrong = 1; exit 1 }
            text = substr(text, 1, at) new substr(text, at + length(old) + 1)
            hunks++
            old = new = ""
        }
        FNR == NR { text = text $0 "\n"; next }
        FNR == 1 { text = "\n" text }
        /^= / { if (found) exchange(); found = $0 == name }
        found && /^-/ { if (new != "" || added) exchange(); added = 0; old = old substr($0, 2) "\n" }
        found && /^\+/ { added = 1; new = new substr($0, 2) "\n" }
        END {
            if (!wrong && found) exchange()
            if (wrong || hunks == 0) exit 1
            printf "%s", substr(text, 2)
        }' "$root/$2" "$list"
}

program_of() { # "caught:" LINE
    case $1 in
    test_* | port_*) echo "$1" ;;
    e2e_*) echo shoal ;;
    *) echo shoal-simnet ;;
    esac
}

# How a command of the build compiles or links, with another output.
compile() { # NAME FILE DIRECTORY
    object=$(ninja -C "$build" -t targets all | sed -n "s|^\(CMakeFiles/shoal_[a-z0-9_]*\.dir/$2\.o\): .*|\1|p" | head -n 1)
    command=$(ninja -C "$build" -t commands "$object" 2>/dev/null | tail -n 1 |
        sed -e 's| -MD -MT [^ ]* -MF [^ ]*||' -e "s| -o .*| -w -O0 -g0 -o $3/mutant.o -c $3/${2##*/}|")
    (cd "$build" && eval "$command") || trouble "mutation $1 does not compile"
    command=$(ninja -C "$build" -t commands "$program" | tail -n 1 |
        sed -n -e "s| $object | |" -e "s| -o $program | -Wl,-S -o $3/$program $3/mutant.o |p")
    [ -n "$command" ] || trouble "the build has no program $program"
    (cd "$build" && eval "$command") || trouble "mutation $1 cannot be linked"
}

# A mutant is linked to what was built: of other sources it would be a chimera.
up_to_date() {
    newer=$(find "$root/crypto" "$root/dht" "$root/node" "$root/simnet" "$root/cli/lib/core" \
        "$root/cli/lib/mount" "$root/cli/jobs/scheduler" \( -name uv -o -name datadir -o -name text \) -prune -o -name '*.[ch]' \
        -newer "$build/shoal-simnet" -print | head -n 1)
    [ -z "$newer" ] || trouble "$newer is newer than shoal-simnet: build it first"
}

build_mutant() { # NAME DIRECTORY
    mkdir -p "$2"
    file=$(field "$1" file)
    [ -n "$file" ] || trouble "no mutation is named $1"
    [ -n "$(find "$build/$program" -newer "$root/$file")" ] || trouble "$file is newer than $program: build it first"
    mutated "$1" "$file" >"$2/${file##*/}" || trouble "mutation $1 no longer applies to $file"
    compile "$1" "$file" "$2"
}

# What the tree itself fails says nothing about a mutation. A pass is remembered until shoal-simnet is built again.
sound() { # ARGUMENTS of shoal-simnet
    passed="$build/mutants/.passed/$*"
    [ -n "$(find "$passed" -newer "$build/shoal-simnet" 2>/dev/null)" ] && return
    "$build/shoal-simnet" "$@" >"$dir/sound" 2>&1 && mkdir -p "${passed%/*}" && touch "$passed" && return
    echo "mutate.sh: the tree itself fails: shoal-simnet $*" >&2
    return 1
}

# Whether a run of the mutant passes. Otherwise sets $found, and writes "by<TAB>message" to $dir/what.
passes() { # ARGUMENTS of shoal-simnet
    timeout 120 "$dir/$program" "$@" >"$dir/output" 2>&1
    status=$?
    case $status in
    0) return 0 ;;
    2) trouble "shoal-simnet does not accept '$*'" ;;
    124) printf 'hang\tno end within two minutes' >"$dir/what" ;;
    *)
        said=$(sed -n 's/.*check failed: //p' "$dir/output" | head -n 1)
        where=$(sed -n 's/^shoal: \([^ ]*\): check failed.*/\1/p' "$dir/output" | head -n 1)
        verdict=$(sed -n 's/.* result=FAIL(\(.*\)) hash=.*/\1/p' "$dir/output" | head -n 1)
        case ${where:-$verdict} in
        "the situation did not arise"*) return 0 ;; # that is no verdict
        */simnet/*) printf 'outside\t%s: %s' "${where##*/}" "$said" ;;
        '') printf 'death\texit status %s' "$status" ;;
        "$verdict") printf 'outside\t%s' "$verdict" ;;
        *) printf 'inside\t%s: %s' "${where##*/}" "$said" ;;
        esac >"$dir/what"
        ;;
    esac
    sound "$@" || return 0
    found=$*
    return 1
}

# A change to the node changes every run, so a scenario may need another seed than before.
try_hint() {
    [ -n "$hint" ] || return 0
    # shellcheck disable=SC2086
    passes $hint || return
    case $hint in -*) return 0 ;; esac
    for seed in 1 2 3 4 5 6 7 8 9 10; do
        passes "${hint%% *}" --seed "$seed" || return
    done
}

try_scenarios() {
    for seed in 1 2 3 4 5; do # what depends on who leads is not so in each
        for name in $("$dir/$program" --list | cut -d' ' -f1 | grep -E "$plays"); do
            passes "$name" --seed "$seed" || return
        done
    done
}

# Short runs and long ones, of many groups and of one; whatever is rare in one kind of run is common in another.
try_seeds() {
    began=$(date +%s)
    for kind in "--seconds 40" "--seconds 150" "--seconds 60 --arcs 1 --nodes 4" "--minutes 8"; do
        seed=0
        while [ "$seed" -lt "$seeds" ]; do
            seed=$((seed + 1))
            [ "$(($(date +%s) - began))" -lt "$limit" ] || return
            # shellcheck disable=SC2086
            passes --seed "$seed" $kind || return
        done
    done
}

run_test() { # DIRECTORY of the program
    case $hint in
    e2e_*) SHOAL=$1/shoal TOOLS=$build timeout 900 sh "$root/tests/e2e/test_${hint#e2e_}.sh" ;;
    *) (cd "$build" && timeout 900 "$1/$program") ;;
    esac
}

try_test() {
    run_test "$build" >"$dir/sound" 2>&1 || trouble "$hint does not pass without a mutation; see $dir/sound"
    run_test "$dir" >"$dir/output" 2>&1
    case $? in 0 | 77) return ;; esac
    printf 'test\t%s' "$(grep -m 1 -E 'FAIL|check failed' "$dir/output")" >"$dir/what"
    found=$hint
}

judge() { # NAME
    dir=$build/mutants/$1
    rm -rf "$dir"
    up_to_date
    hint=$(field "$1" caught) found= by= what=
    program=$(program_of "$hint")
    build_mutant "$1" "$dir"
    if [ "$program" = shoal-simnet ]; then
        try_hint && try_scenarios && try_seeds
    else
        try_test
    fi
    [ -z "$found" ] || by=$(cut -f1 "$dir/what") what=$(cut -f2 "$dir/what")
    printf '%s\t%s\t%s\t%s\n' "$1" "${found:--}" "${by:--}" "$hint" >"$dir/row"
    printf '%-28s %-32s %-7s %s\n' "$1" "${found:--}" "${by:-nobody}" "$what"
    rm -f "$dir/mutant.o"
    [ -z "$found" ] || rm "$dir/$program"
}

if [ -n "$one" ]; then
    judge "$one"
    exit 0
fi

all=$(sed -n 's/^= //p' "$list")
for name in $all; do
    file=$(field "$name" file)
    mutated "$name" "$file" >/dev/null || trouble "mutation $name no longer applies to $file"
done
unknown=$({ "$build/shoal-simnet" --list && sed -En 's/^add_test\((\[=*\[)?((test|port|e2e)_[a-z0-9_.]*).*/\2/p' "$build/CTestTestfile.cmake"; } |
    awk 'NR == FNR { known[$1]; next } /^caught: [^-]/ && !($2 in known) { print $2; exit }' - "$list")
[ -z "$unknown" ] || trouble "a \"caught:\" line names the unknown scenario or test $unknown"
if [ -n "$check" ]; then
    echo "$(printf '%s\n' "$all" | wc -l) mutations apply"
    exit 0
fi

if [ -n "$only" ]; then
    names=$(printf '%s\n' "$only" | tr ',' '\n')
elif [ -n "$sample" ]; then
    names=$(awk '/^= / { name = $2 } /^file: / { file = $2 } /^caught: / && NF == 2 { print file, name }' "$list" |
        sh "$here/../sample.sh" pick "$sample" mutations | cut -d ' ' -f 2)
else
    names=$all
fi
[ -n "$names" ] || trouble "no mutation is selected"
printf '%-28s %-32s %-7s %s\n' mutation run by "what was noticed"
printf '%s\n' "$names" | xargs -P "$jobs" -I NAME sh "$0" --seeds "$seeds" --limit "$limit" --plays "$plays" --one NAME "$build" ||
    trouble "some mutations could not be tried"

rows=
for name in $names; do
    rows="$rows $build/mutants/$name/row"
done
# shellcheck disable=SC2086
awk -F"$tab" '
    { count++ }
    $2 == "-" { missed = missed " " $1; next }
    { caught++; seeds += $2 ~ /^-/; outside += $3 == "outside"; tests += $3 == "test" }
    $2 != $4 { changed = changed "\n    " $1 ": caught: " $2 }
    END {
        printf "%d mutations, %d caught", count, caught
        printf " (%d by seeds, %d by scenarios, %d by tests; by checkers of the simulator: %d, by the node itself: %d)\n",
            seeds, caught - seeds - tests, tests, outside, caught - outside - tests
        if (changed != "") print "new lines for mutations.txt:" changed
        if (missed != "") print "nobody noticed:" missed
        exit (count - caught > 100 ? 100 : count - caught)
    }' $rows
