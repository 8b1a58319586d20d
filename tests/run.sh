#!/bin/sh
# run.sh [STAGE|SUBJECT...]: installs missing packages, builds and tests.
#   check    (default) test the quick start's build: unit, simulated and the main end-to-end tests
#   dev      build with warnings as errors; lint, and the other tests that are not "slow"
#   tidy     clang-tidy on all files that changed since the last release, and on a sample of the others
#   previous the previous release's tests of the commands, S3 and Python, against this build
#   release  check the hardening of the release program
#   core     build without any optional part, and test nodes and files
#   asan     the unit tests and a sample of the others under the address and undefined-behaviour sanitizers
#   tsan     the unit tests that use threads, and a sample of such end-to-end tests, under the thread sanitizer
#   fuzz     every fuzzer for FUZZ_SECONDS (default 5)
#   slow     the scenarios, models and some seeds, and the other "slow" tests that can start before DEADLINE
#   all      the stages above in this order; "rest" is all but check
#   http     the tests of the HTTP gateways on the quick start's build, with clients from PyPI
#   distributions  before a release: the README's two commands and "http" in bare roots of Debian 12, 13 and unstable
#   windows  cross-build shoal.exe, and test it under Wine; skipped if a library cannot be downloaded
#   coverage the unit, port and simulated tests, and then the branch coverage of each folder of node/
#   SUBJECT  all tests of one subject of tests/subjects.txt, such as etcd or mount
# Later stages are built at the lowest priority while the tests of earlier ones run.
# Environment: JOBS (default: the number of processors), SIM_SEEDS (24) and SIM_MINUTES (5, of simulated time).
# DEADLINE is a Unix time; without it, the stage "slow" runs all its end-to-end tests.
# Samples take the recently changed subjects first, and the rest by the commit's hash. SAMPLE_KEY replaces the hash, and
# SAMPLE_ALL=1 runs everything.
# The last line is "N passed, N failed, N skipped". The exit status is 0 if nothing failed.
set -u
cd "$(dirname "$0")/.." || exit 1
root=$(pwd)
PATH=$PATH:/usr/sbin:/sbin
jobs=${JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
logs=$root/build/logs
passed=0
failed=0
skipped=0
SAMPLE_KEY=$(sh tests/sample.sh key)
export LC_ALL=C SAMPLE_KEY

later_stages='dev tidy previous release core asan tsan fuzz slow'
leading_tests=12
subjects=$(sh tests/subjects.sh list | xargs)

# shellcheck source=cli/dependencies.sh
. cli/dependencies.sh
check_packages='libcmocka-dev jq curl python3 openssl xz-utils zstd rsync attr acl iproute2 bind9-dnsutils tzdata'
check_programs='jq curl python3 openssl xz zstd rsync getfattr setfacl ip dig flock'
test_packages='ccache binutils g++ git python3-venv btrfs-progs e2fsprogs ca-certificates python3-cbor2 dnsmasq-base lmdb-utils
    zsh fish mandoc bubblewrap strace'
slow_packages='nftables faketime spin python3-prometheus-client debootstrap systemd-container procps dpkg-dev file
    rclone restic fuse3 gocryptfs libaio-dev chromium musl-dev busybox-static exfat-fuse exfatprogs ntfs-3g mergerfs
    mkdocs mkdocs-material python3-pymdownx libfuse2'

say() {
    printf '%s\n' "$*"
}

fail() {
    say "run.sh: $*" >&2
    say "$passed passed, $((failed + 1)) failed, $skipped skipped"
    exit 1
}

# Where clang comes without its sanitizers' runtime, that is a package of its own, named after the version.
install_clang_runtime() {
    echo 'int LLVMFuzzerTestOneInput(const char *d, long n); int LLVMFuzzerTestOneInput(const char *d, long n) {
        return d && n < 0; }' >"$logs/probe.c"
    if ! clang -fsanitize=address,undefined,fuzzer -o "$logs/probe" "$logs/probe.c" 2>/dev/null; then
        install_packages "libclang-rt-$(clang -dumpversion | cut -d. -f1)-dev"
    fi
}

kind_of() { # STAGE
    case " $subjects " in
    *" $1 "*) say subject ;;
    *) say "$1" ;;
    esac
}

packages_of() { # STAGE
    say "$build_packages $check_packages"
    case $(kind_of "$1") in
    check) [ -z "${DEADLINE:-}" ] || say ccache ;; # in CI, the stage "core" reuses these objects
    dev | tsan | core) say "$test_packages" ;;
    slow | previous | subject | asan)
        say "$test_packages $slow_packages"
        [ "$1" = asan ] || say golang-go golang-etcd-server-dev
        # Other builds of Node.js include npm, and conflict with Debian's package of it.
        has_program npm || say npm
        ;;
    http) say python3-venv ca-certificates ;;
    distributions) say debootstrap debian-archive-keyring git ca-certificates ;;
    windows) say ccache gcc-mingw-w64-x86-64-posix nasm make dpkg-dev wine wine64 ;;
    coverage) say "$test_packages" gcovr ;;
    fuzz) say ccache clang llvm ;;
    tidy) say clang git python3-venv ;;
    esac
}

# Prints those of the packages that this distribution has.
offered() { # PACKAGE...
    for package; do
        if is_installed "$package" || apt-get install --simulate "$package" >/dev/null 2>&1; then
            say "$package"
        fi
    done
}

# These depend on apt's lists. Where the linters are missing, tests/lint/common.sh takes them from PyPI.
varying_packages_of() { # STAGE
    case $(kind_of "$1") in
    dev) offered clang-format-14 ;;
    tidy) offered clang-tidy-14 ;;
    slow | subject | asan)
        offered clang-format-14 shellcheck
        # A test unpacks HAProxy, because its package would start a server.
        apt-cache depends haproxy | sed -n 's/^ *Depends: \(lib.*\)/\1/p'
        ;;
    esac
}

# shellcheck disable=SC2046,SC2086 # lists of words
install_for() { # STAGE...
    install_packages $(for stage; do packages_of "$stage"; done | tr -s ' ' '\n' | sort -u)
    need_programs $build_programs $check_programs
    has_apt || return 0
    install_packages $(for stage; do varying_packages_of "$stage"; done | sort -u)
    case " $* " in
    *" fuzz "*) install_clang_runtime ;;
    esac
}

# A fresh chroot lacks /proc, which the tests read, and the name localhost. What is mounted is taken away again.
furnish_chroot() {
    if [ ! -e /etc/hosts ]; then
        need_root "/etc/hosts is missing (the tests need the name localhost)"
        say "== writing /etc/hosts"
        printf '127.0.0.1 localhost\n::1 localhost\n' | as_root tee /etc/hosts >/dev/null ||
            fail "cannot write /etc/hosts"
    fi
    if [ ! -r /proc/self/maps ]; then
        need_root "/proc is not mounted"
        say "== mounting /proc"
        as_root mount -t proc proc /proc || fail "the tests need /proc: mount -t proc proc /proc"
        trap 'as_root umount /proc' EXIT
        trap 'exit 129' HUP
        trap 'exit 130' INT
        trap 'exit 143' TERM
    fi
}

seconds() {
    date +%s
}

count() { # PASSED FAILED [SKIPPED]
    skipped=$((skipped + ${3:-0}))
    passed=$((passed + $1))
    failed=$((failed + $2))
}

sample_setting() {
    say "SAMPLE_KEY=$SAMPLE_KEY${SAMPLE_ALL:+ SAMPLE_ALL=1}"
}

when_idle() {
    if chrt --idle 0 true 2>/dev/null; then
        chrt --idle 0 "$@"
    else
        nice -n 19 "$@"
    fi
}

# Clones share the cache, and so do the builds inside tests. In depend mode, a miss costs no extra preprocessor run.
use_ccache() {
    command -v ccache >/dev/null 2>&1 || return 0
    export CMAKE_C_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR="$root" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
}

# configure PRESET: a tree that was copied or moved starts from nothing.
configure() {
    home=$(sed -n 's/^CMAKE_HOME_DIRECTORY:INTERNAL=//p' "build/$1/CMakeCache.txt" 2>/dev/null)
    [ "$home" = "$root" ] || rm -rf "build/$1"
    parts=ON
    [ "$1" != core ] || parts=OFF
    cmake --preset "$1" -U 'SHOAL_WITH_*' -DSHOAL_PARTS=$parts -DSHOAL_REQUIRE_TESTS=ON
}

build() { # PRESET TARGET
    configure "$1" && $priority cmake --build "build/$1" --target "$2" -j "$jobs"
}

# prepare STAGE...: a line "STAGE STATUS SECONDS" as soon as each can be run.
prepare() {
    priority=
    dev_built=
    release_built=
    for stage; do
        began=$(seconds)
        # Once a tree is built, tests may be running in it: later stages must not build it again.
        case $(kind_of "$stage") in
        dev | slow | previous | subject) [ -n "$dev_built" ] || { build dev all && dev_built=yes; } ;;
        asan | coverage) build "$stage" all ;;
        check | http | release) [ -n "$release_built" ] || { build release checked && release_built=yes; } ;;
        windows)
            sh cli/packaging/windows/libraries.sh && build windows checked &&
                build release shoal && build release shoal-simnet
            ;;
        core) build core checked ;;
        tsan) build tsan threaded ;;
        fuzz) build fuzz fuzzers ;;
        tidy) { [ -n "$dev_built" ] || configure dev; } && $priority sh tests/lint/tidy.sh . build/dev 25 ;;
        esac >"$logs/$stage-build.log" 2>&1
        say "$stage $? $(($(seconds) - began))"
        priority=when_idle
    done
}

# The sanitizers of older compilers do not find their shadow memory under full address randomisation.
steady() {
    if setarch "$(uname -m)" -R true 2>/dev/null; then
        setarch "$(uname -m)" -R "$@"
    else
        "$@"
    fi
}

# show_skipped DIRECTORY NAME...: a test that skips itself prints the reason last.
show_skipped() {
    outputs=build/$1/Testing/Temporary/LastTest.log
    shift
    for name; do
        awk -v name="$name" '
            /^[0-9]+\/[0-9]+ Test: / { inside = $3 == name }
            inside && /^<end of output>/ { exit }
            inside && tolower($0) ~ /^skip/ { reason = $0; sub(/^[A-Za-z]*:? */, "", reason) }
            END { print "   skipped " name ": " (reason == "" ? "no reason given" : reason) }' "$outputs"
    done
}

list_tests() { # PRESET [CTEST-ARGUMENT...]
    tree=build/$1
    shift
    ctest --test-dir "$tree" -N "$@" | sed -n 's/^ *Test *#[0-9]*: //p'
}

sample_tests() { # COUNT PRESET [CTEST-ARGUMENT...]
    size=$1
    shift
    list_tests "$@" | sh tests/sample.sh pick "$size" "$*"
}

slow_tests_in_order() {
    { list_tests dev -L long && list_tests dev -L slow -L e2e -LE long; } | sh tests/sample.sh order slow
}

tests_of() { # STAGE
    case $(kind_of "$1") in
    subject) list_tests dev -E lint_tidy | sh tests/subjects.sh of | awk -F '\t' -v word=" $1 " 'index(" " $1 " ", word) { print $2 }' ;;
    check) list_tests release -L check ;;
    http) list_tests release -L http ;;
    core | windows) list_tests "$1" ;;
    dev) list_tests dev -LE 'slow|check' -E lint_tidy ;;
    previous) list_tests dev -L previous -LE long ;;
    slow)
        leading=$(slow_tests_in_order | sed -n "1,${leading_tests}p")
        # Once other tests run, ctest postpones a serial test to the end, where it would always miss the deadline.
        list_tests dev -L serial -LE long
        list_tests dev -L serial | grep -xF "$leading"
        # The tests that always run must not use up the time of the latest change.
        say "$leading"
        list_tests dev -L slow -L 'lint|scenarios'
        sample_tests 1 dev -L seeds
        sample_tests 2 dev -L regression
        list_tests dev -L slow -LE 'e2e|long|previous|seeds|regression'
        slow_tests_in_order
        ;;
    release) say lint_hardening ;;
    asan)
        list_tests asan -LE 'slow|e2e|scenarios'
        sample_tests 1 asan -L scenarios
        sample_tests 1 asan -L seeds
        sample_tests 1 asan -L slow -LE 'e2e|scenarios|seeds|long|previous'
        sample_tests 8 asan -L e2e -LE slow
        sample_tests 4 asan -L e2e -L slow
        ;;
    tsan)
        list_tests tsan -L threads -LE e2e
        sample_tests 3 tsan -L threads -L e2e
        ;;
    coverage) list_tests coverage -L 'unit|sim' -E sim_mutate ;;
    esac
}

# run_ctest PRESET PARALLEL [DIRECTORY]: runs the tests of $stage.
run_ctest() {
    preset=$1
    directory=${3:-$1}
    log=$logs/$stage-tests.log
    began=$(seconds)
    steady ctest --test-dir "build/$directory" -j "$2" --output-on-failure --no-tests=error --no-label-summary \
        -R "^($(tests_of "$stage" | paste -s -d '|'))\$" >"$log" 2>&1
    status=$?
    # "97% tests passed, 1 tests failed out of 34", where ctest counts skipped tests as passed.
    all=$(sed -n 's/.* tests failed out of \([0-9]*\)$/\1/p' "$log" | tail -n 1)
    bad=$(sed -n 's/.*, \([0-9]*\) tests failed out of .*/\1/p' "$log" | tail -n 1)
    all=${all:-0}
    bad=${bad:-0}
    [ "$status" -eq 0 ] || [ "$bad" -gt 0 ] || bad=1 all=$((all + 1)) # ctest itself failed
    # shellcheck disable=SC2046 # a list of names
    set -- $(sed -n 's/^[[:space:]]*[0-9]* - \(.*\) (Skipped)$/\1/p' "$log")
    count $((all - bad - $#)) "$bad" $#
    say "== $stage: $((all - bad - $#)) passed, $bad failed, $# skipped in $(($(seconds) - began)) s"
    show_skipped "$directory" "$@"
    [ "$bad" -gt 0 ] || return 0
    grep -vE '^ *[0-9]+/[0-9]+ Test .* Passed |^ *Start +[0-9]+:|^Internal ctest|^Test project|^Errors while' "$log"
    say "   to repeat one test: $(sample_setting) ctest --test-dir build/$preset --output-on-failure -R '^NAME\$'"
}

# End-to-end tests wait more than they compute, so several run on each processor.
stage_check() {
    run_ctest release $((3 * jobs))
}

stage_http() {
    run_ctest release "$jobs"
}

stage_core() {
    run_ctest core $((3 * jobs))
}

stage_windows() {
    SHOAL=$root/build/release/shoal run_ctest windows 1
}

stage_dev() {
    run_ctest dev $((3 * jobs))
}

stage_previous() {
    run_ctest dev $((3 * jobs))
}

stage_subject() {
    run_ctest dev $((2 * jobs))
}

# ctest starts the tests with the highest cost first. A directory that wraps build/dev gives them costs in our order.
stage_slow() {
    rm -rf build/ordered && mkdir build/ordered
    tests_of slow | awk -v tree="$root/build/dev" '
        BEGIN { print "subdirs([[" tree "]])" }
        !seen[$0]++ { print "set_tests_properties(" $0 " PROPERTIES COST " 10000 - NR ")" }' >build/ordered/CTestTestfile.cmake
    [ -n "${SAMPLE_ALL:-}" ] || export TEST_DEADLINE="${DEADLINE:-}"
    run_ctest dev $((2 * jobs)) ordered
    unset TEST_DEADLINE
}

stage_release() {
    run_ctest release 1
}

stage_asan() {
    run_ctest asan $((2 * jobs))
}

stage_tsan() {
    run_ctest tsan "$jobs"
}

stage_fuzz() {
    began=$(seconds)
    names=$(for source in tests/fuzz/fuzz_*.c; do basename "$source" .c; done)
    rm -rf build/fuzz/results && mkdir -p build/fuzz/results
    # shellcheck disable=SC2016 # expanded by the inner shell
    say "$names" | steady xargs -P "$jobs" -I NAME sh -c '
        sh tests/fuzz/run.sh "$PWD/build/fuzz" NAME >"build/fuzz/results/NAME.log" 2>&1 &&
            : >"build/fuzz/results/NAME.passed"'
    for name in $names; do
        if [ -e "build/fuzz/results/$name.passed" ]; then
            count 1 0
            say "   $name: $(sed -n 's/^stat::number_of_executed_units: *\([0-9]*\)/\1 runs/p' "build/fuzz/results/$name.log")"
        else
            count 0 1
            say "   $name: FAILED"
            tail -n 60 "build/fuzz/results/$name.log"
        fi
    done
    say "== fuzz: took $(($(seconds) - began)) s"
}

stage_coverage() {
    find build/coverage -name '*.gcda' -delete
    SIM_SEEDS=8 SIM_MINUTES=2 run_ctest coverage "$jobs"
    sh tests/coverage.sh build/coverage || count 0 1
}

stage_distributions() {
    need_root "debootstrap needs root"
    for run in bookworm:root trixie:tester unstable:root; do
        log=$logs/${run%:*}.log
        if as_root sh tests/distribution.sh "${run%:*}" "${run#*:}" >"$log" 2>&1; then
            count 1 0
            grep -E '^(==|   skipped) ' "$log"
        else
            count 0 1
            tail -n 60 "$log"
        fi
    done
}

# It has passed when it is prepared.
stage_tidy() {
    :
}

# run_prepared COUNT: reads so many lines of `prepare`.
run_prepared() {
    left=$1
    while read -r stage status took; do
        left=$((left - 1))
        failed_before=$failed
        if [ "$status" -eq 0 ]; then
            count 1 0
            say "== $stage: prepared in $took s; $(sample_setting)"
            "stage_$(kind_of "$stage")" </dev/null
        elif [ "$status" -eq 77 ]; then
            count 0 0 1
            say "== $stage: $(tail -n 1 "$logs/$stage-build.log")"
        else
            count 0 1
            say "== $stage: FAILED"
            grep -vE '^\[[0-9]+/[0-9]+\] |^-- ' "$logs/$stage-build.log" | tail -n 60
        fi
        [ "$failed" -eq "$failed_before" ] || say "   to repeat the stage: $(sample_setting) sh tests/run.sh $stage"
    done
    count 0 "$left"
    say "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" -eq 0 ]
}

main() {
    { mkdir -p "$logs" && [ -w "$logs" ]; } || fail "cannot write to $logs"
    stages=
    for stage; do
        case $(kind_of "$stage") in
        all) stages="$stages check $later_stages" ;;
        rest) stages="$stages $later_stages" ;;
        check | dev | tidy | previous | release | core | asan | tsan | fuzz | slow) stages="$stages $stage" ;;
        http | windows | distributions | coverage | subject) stages="$stages $stage" ;;
        *) fail "'$stage' is neither a stage (all rest check $later_stages http windows distributions coverage) nor a subject ($subjects)" ;;
        esac
    done
    # shellcheck disable=SC2086 # a list of words
    set -- $stages
    install_for "$@"
    furnish_chroot
    use_ccache
    prepare "$@" | run_prepared $#
}

[ $# -gt 0 ] || set -- check
main "$@"
