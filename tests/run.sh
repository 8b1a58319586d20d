#!/bin/sh
# run.sh [STAGE|SUBJECT...]: installs missing packages, builds and tests. README.md beside it explains the three levels.
#   check       (default) on the quick start's build: unit, simulated and the main end-to-end tests
#   landing     on the same build: lint, and all other tests that heavy.txt does not name
#   rotation    one of asan, tsan, fuzz, core and windows, chosen by the commit
#   everything  before a release: check, landing, heavy, those five without samples, and distributions. It is strict, and
#               resumes its last run if the sources are unchanged.
#
#   heavy       the tests of heavy.txt
#   asan, tsan  the unit tests and a sample of the others under the sanitizers
#   fuzz        every fuzzer for FUZZ_SECONDS (default 5)
#   core        build without any optional part, and test nodes and files
#   windows     cross-build shoal.exe, and test it under Wine
#   distributions  the README's two commands and "http" in bare roots of Debian 12, 13 and unstable
#   http, tidy, release  only the HTTP gateways, clang-tidy, or the hardening of the program
#
#   dev         on a build with line numbers and warnings as errors: lint, and the other tests that are not "slow"
#   slow, previous, SUBJECT  on that build: the "slow" tests, the previous release's, or those of a subject of subjects.txt
#   all         check dev tidy previous release core asan tsan fuzz slow; "rest" is all but check
#   coverage    the unit, port and simulated tests, and then the branch coverage of each folder of node/
#
# Environment: JOBS (default: the number of processors); SAMPLE_KEY and SAMPLE_ALL, see sample.sh. With STRICT=1, a
# warning of the release build and a skip that skips.txt does not explain are failures, and a failed test is repeated once.
# The last line is "N passed, N failed, N skipped". The exit status is 0 if nothing failed.
set -u
cd "$(dirname "$0")/.." || exit 1
root=$(pwd)
PATH=$PATH:/usr/sbin:/sbin
jobs=${JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
logs=$root/build/logs
results=$logs/results.txt # lines "STAGE NAME OUTCOME SECONDS"; a later line replaces an earlier one
SAMPLE_KEY=$(sh tests/sample.sh key)
export LC_ALL=C SAMPLE_KEY

rotating='asan tsan fuzz core windows'
rest='dev tidy previous release core asan tsan fuzz slow'
named="check landing heavy http windows distributions coverage $rest"
subjects=$(sh tests/subjects.sh list | xargs)

fail() {
    echo "run.sh: $*" >&2
    echo "0 passed, 1 failed, 0 skipped"
    exit 1
}

# shellcheck source=tests/packages.sh
. tests/packages.sh

preset_of() { # STAGE
    case $1 in
    check | landing | heavy | http | release | tidy | distributions) echo release ;;
    asan | tsan | fuzz | core | windows | coverage) echo "$1" ;;
    *) echo dev ;;
    esac
}

build() { # PRESET [TARGET]
    home=$(sed -n 's/^CMAKE_HOME_DIRECTORY:INTERNAL=//p' "build/$1/CMakeCache.txt" 2>/dev/null)
    [ "$home" = "$root" ] || rm -rf "build/$1" # It was copied or moved.
    parts=ON
    [ "$1" != core ] || parts=OFF
    cmake --preset "$1" -U 'SHOAL_WITH_*' -DSHOAL_PARTS=$parts -DSHOAL_REQUIRE_TESTS=ON || return
    [ $# -eq 1 ] || cmake --build "build/$1" --target "$2" -j "$jobs"
}

build_for() { # STAGE
    case $1 in
    check | http | release | core) build "$preset" checked ;;
    landing)
        build release all || return
        # Otherwise, many tests would wait for the one that builds the previous release.
        sh tests/compat/previous/program.sh build/release
        ;;
    tidy | distributions) build release ;;
    tsan) build tsan threaded ;;
    fuzz) build fuzz fuzzers ;;
    windows)
        sh cli/packaging/windows/libraries.sh && build windows checked && build release shoal && build release shoal-simnet
        ;;
    *) build "$preset" all ;;
    esac
}

list() { # [CTEST-ARGUMENT...]
    ctest --test-dir "build/$preset" -N "$@" | sed -n 's/^ *Test *#[0-9]*: //p'
}

sample() { # COUNT CTEST-ARGUMENT...
    size=$1
    shift
    list "$@" | sh tests/sample.sh pick "$size" "$*"
}

tests_of() { # STAGE
    case $1 in
    check | http | fuzz | previous | distributions) list -L "^$1\$" ;;
    landing) list -LE 'check|heavy|distributions' ;;
    heavy) list -L heavy ;;
    core | windows) list ;;
    tidy) echo lint_tidy_changed ;;
    release) echo lint_hardening ;;
    dev) list -LE 'slow|check|distributions' -E lint_tidy ;;
    slow) list -L slow -LE previous ;;
    coverage) list -L 'unit|sim' -E sim_mutate ;;
    asan)
        list -LE 'slow|e2e|scenarios'
        sample 1 -L scenarios
        sample 1 -L seeds
        sample 8 -L e2e -LE slow
        sample 4 -L slow -LE 'scenarios|seeds|heavy|previous'
        [ -z "${SAMPLE_ALL:-}" ] || list -L heavy -L e2e
        ;;
    tsan)
        list -L threads -LE e2e
        sample 3 -L threads -L e2e
        ;;
    *) list -E 'lint_tidy$' -LE distributions | sh tests/subjects.sh select "$1" ;;
    esac
}

# End-to-end tests wait more than they compute, so several run on each processor.
parallel_of() { # STAGE
    case $1 in
    windows | distributions) echo 1 ;;
    tsan | fuzz | http | coverage | heavy) echo "$jobs" ;;
    check | landing | core | dev | previous) echo $((3 * jobs)) ;;
    *) echo $((2 * jobs)) ;;
    esac
}

# The sanitizers of older compilers do not find their shadow memory under full address randomisation.
steady() {
    if setarch "$(uname -m)" -R true 2>/dev/null; then
        setarch "$(uname -m)" -R "$@"
    else
        "$@"
    fi
}

# The stage itself counts as a test.
record() { # OUTCOME
    echo "$stage build $1 $(($(date +%s) - began))" >>"$results"
}

# count [STAGE]: prints the totals, and fails if a test has failed. A flaky test counts as passed.
count() {
    awk -v stage="${1:-}" '
        stage == "" || $1 == stage { outcome[$1 "/" $2] = $3 }
        END {
            for (test in outcome) {
                total[outcome[test]]++
                if (stage == "" && outcome[test] ~ /failed|flaky/) print "== " outcome[test] ": " test
            }
            printf "%d passed, %d failed, %d skipped\n", total["passed"] + total["flaky"], total["failed"], total["skipped"]
            exit total["failed"] > 0
        }' "$results"
}

# Fails unless the tests of $stage can run.
prepare() {
    log=$logs/$stage-build.log
    build_for "$stage" >"$log" 2>&1
    case $?:${STRICT:+strict}:$preset in
    0:strict:release) # This preset has no -Werror, so that it shares its objects with the quick start.
        grep -A 5 ': warning: ' "$log" || return 0
        cmake --build build/release --target clean >/dev/null # The next run must warn again.
        ;;
    0:*) return 0 ;;
    77::*)
        record skipped
        echo "== $stage: $(tail -n 1 "$log")"
        return 1
        ;;
    *) grep -vE '^\[[0-9]+/[0-9]+\] |^-- ' "$log" | tail -n 60 ;;
    esac
    record failed
    echo "== $stage: the build has failed; see $log"
    return 1
}

run_tests() { # JOBS NICENESS; standard input has their names
    steady nice -n "$2" python3 tests/run_ctest.py "$stage" "build/$preset" --jobs "$1" --results "$results" \
        --excuses tests/skips.txt ${STRICT:+--strict} ${repeat:+--repeat} || record failed
}

# The simulator only computes, so it gets the processors while the other tests wait.
run_landing() { # LIST
    simulated='^(test_)?sim_'
    grep -E "$simulated" "$1" | run_tests "$jobs" 5 &
    grep -vE "$simulated" "$1" | run_tests "$(parallel_of landing)" 0
    wait
}

run_stage() {
    preset=$(preset_of "$stage")
    began=$(date +%s)
    prepare || return
    record passed
    echo "== $stage: built in $(($(date +%s) - began)) s; SAMPLE_KEY=$SAMPLE_KEY${SAMPLE_ALL:+ SAMPLE_ALL=1}"

    began=$(date +%s)
    tests_of "$stage" >"$logs/$stage-tests.txt"
    case " $rotating " in
    *" $stage "*) grep -vE '^(test|port|fuzz)_' "$logs/$stage-tests.txt" | xargs -r echo "   besides unit tests:" ;;
    esac
    repeat=${STRICT:-}
    case $stage in
    asan | tsan | fuzz) repeat= ;; # A finding is a fault, even if it does not recur.
    esac
    [ "$stage" != coverage ] || find build/coverage -name '*.gcda' -delete
    if [ "$stage" = landing ]; then
        run_landing "$logs/$stage-tests.txt"
    else
        run_tests "$(parallel_of "$stage")" 0 <"$logs/$stage-tests.txt"
    fi
    [ "$stage" != coverage ] || sh tests/coverage.sh build/coverage || record failed
    totals=$(count "$stage") ||
        echo "   to repeat a test: SAMPLE_KEY=$SAMPLE_KEY ctest --test-dir build/$preset --output-on-failure -R '^NAME\$'"
    echo "== $stage: $totals in $(($(date +%s) - began)) s"
    [ "$stage" != landing ] || echo "   left for releases: $(list -L 'heavy|distributions' | wc -l) tests"
}

sources_digest() {
    git ls-files -z --cached --others --exclude-standard | xargs -0 sha256sum 2>&1 | sha256sum | cut -c 1-12
}

[ $# -gt 0 ] || set -- check
{ mkdir -p "$logs" && [ -w "$logs" ]; } || fail "cannot write to $logs"
: >"$results"
stages=
for word; do
    case $word in
    all) stages="$stages check $rest" ;;
    rest) stages="$stages $rest" ;;
    rotation) stages="$stages $(echo "$rotating" | tr ' ' '\n' | SAMPLE_ALL='' sh tests/sample.sh pick 1 rotation)" ;;
    everything)
        stages="$stages check landing heavy $rotating distributions"
        git rev-parse HEAD >/dev/null || fail "a release needs a git checkout"
        export STRICT=1 SAMPLE_ALL=1
        results=$logs/results-$(sources_digest).txt
        touch "$results"
        ;;
    *)
        case " $named $subjects " in
        *" $word "*) stages="$stages $word" ;;
        *) fail "'$word' is neither a stage (all rest rotation everything $named) nor a subject ($subjects)" ;;
        esac
        ;;
    esac
done

# shellcheck disable=SC2086 # a list of words
install_for $stages
furnish_chroot
[ -z "${STRICT:-}" ] || use_recent_jq
# Clones share the cache, and so do the builds inside tests. In depend mode, a miss costs no extra preprocessor run.
if has_program ccache; then
    export CMAKE_C_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR="$root" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
fi
for stage in $stages; do
    run_stage </dev/null
done
count
