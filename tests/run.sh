#!/bin/sh
# run.sh [STAGE...]: installs missing packages, builds and tests. It needs only a shell and apt.
#   dev      (default) build with warnings as errors; lint, unit, simulated and the main end-to-end tests
#   slow     the tests of that build with the label "slow"
#   release  build the release program and check its hardening
#   asan     the unit tests and a sample of the others under the address and undefined-behaviour sanitizers
#   tsan     the tests that use threads under the thread sanitizer
#   fuzz     every fuzzer for FUZZ_SECONDS (default 5)
#   tidy     clang-tidy
#   all      the stages above in this order; "rest" is all but dev
#   coverage the unit, port and simulated tests, and then the branch coverage of each folder of node/
# Later stages are built at the lowest priority while the tests of earlier ones run.
# Environment: JOBS (default: the number of processors), SIM_SEEDS (24) and SIM_MINUTES (5, of simulated time).
# The last line is "N passed, N failed, N skipped". The exit status is 0 if nothing failed.
set -u
cd "$(dirname "$0")/.." || exit 1
root=$(pwd)
jobs=${JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
logs=$root/build/logs
passed=0
failed=0
skipped=0
export LC_ALL=C

later_stages='slow release asan tsan fuzz tidy'

build_packages='gcc libc6-dev binutils cmake ninja-build pkg-config libsodium-dev libuv1-dev liblmdb-dev libisal-dev
    libc-ares-dev libcbor-dev libjansson-dev libbsd-dev libcurl4-openssl-dev uthash-dev libcmocka-dev
    libmicrohttpd-dev libssl-dev libexpat1-dev libzstd-dev libutf8proc-dev libfuse3-dev libarchive-dev libjs-chart.js'
test_packages='g++ python3-venv btrfs-progs e2fsprogs openssl ca-certificates python3-cbor2 xz-utils zstd jq curl python3 rsync attr acl iproute2 dnsmasq-base lmdb-utils zsh fish mandoc tzdata bubblewrap'
lint_packages='clang-format shellcheck'
slow_packages='nftables faketime spin python3-prometheus-client git debootstrap systemd-container procps dpkg-dev file
    rclone restic fuse3 gocryptfs chromium'

say() {
    printf '%s\n' "$*"
}

fatal() {
    say "run.sh: $*" >&2
    say "$passed passed, $((failed + 1)) failed, $skipped skipped"
    exit 1
}

installed() {
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

# need_root WHY: everything that needs root asks here first, and says what for.
need_root() {
    [ "$(id -u)" -eq 0 ] || command -v sudo >/dev/null 2>&1 ||
        fatal "$1; run as root or install sudo"
}

as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    else
        sudo "$@"
    fi
}

apt_install() {
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "$@"
}

install_missing() {
    missing=
    for package; do
        installed "$package" || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    need_root "these packages are missing:$missing"
    say "== installing$missing"
    # The package lists of a bare system are empty or old; one that can install is not made to update.
    # shellcheck disable=SC2086 # a list of words
    { apt_install $missing || { as_root apt-get update -q && apt_install $missing; }; } >"$logs/apt.log" 2>&1 ||
        { tail -n 20 "$logs/apt.log"; fatal "apt-get could not install:$missing"; }
}

# Where clang comes without its sanitizers' runtime, that is a package of its own, named after the version.
install_clang_runtime() {
    echo 'int LLVMFuzzerTestOneInput(const char *d, long n); int LLVMFuzzerTestOneInput(const char *d, long n) {
        return d && n < 0; }' >"$logs/probe.c"
    if ! clang -fsanitize=address,undefined,fuzzer -o "$logs/probe" "$logs/probe.c" 2>/dev/null; then
        install_missing "libclang-rt-$(clang -dumpversion | cut -d. -f1)-dev"
    fi
}

packages_of() { # STAGE
    say "$build_packages"
    case $1 in
    dev) say "$test_packages $lint_packages" ;;
    slow)
        say "$test_packages $slow_packages"
        # Other builds of Node.js include npm, and conflict with Debian's package of it.
        command -v npm >/dev/null 2>&1 || say npm
        ;;
    asan | tsan) say "$test_packages" ;;
    coverage) say "$test_packages" gcovr ;;
    fuzz) say clang llvm ;;
    tidy) say clang clang-tidy ;;
    esac
}

install_packages() { # STAGE...
    if ! command -v apt-get >/dev/null 2>&1; then
        say "== apt-get not found: assuming that the packages are installed"
        return 0
    fi
    # shellcheck disable=SC2046 # a list of words
    install_missing $(for stage; do packages_of "$stage"; done | tr -s ' ' '\n' | sort -u)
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
            fatal "cannot write /etc/hosts"
    fi
    if [ ! -r /proc/self/maps ]; then
        need_root "/proc is not mounted"
        say "== mounting /proc"
        as_root mount -t proc proc /proc || fatal "the tests need /proc: mount -t proc proc /proc"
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

when_idle() {
    if chrt --idle 0 true 2>/dev/null; then
        chrt --idle 0 "$@"
    else
        nice -n 19 "$@"
    fi
}

# configure PRESET: a tree that was copied or moved starts from nothing.
configure() {
    home=$(sed -n 's/^CMAKE_HOME_DIRECTORY:INTERNAL=//p' "build/$1/CMakeCache.txt" 2>/dev/null)
    [ "$home" = "$root" ] || rm -rf "build/$1"
    cmake --preset "$1"
}

build() { # PRESET TARGET
    configure "$1" && $priority cmake --build "build/$1" --target "$2" -j "$jobs"
}

# prepare STAGE...: a line "STAGE STATUS SECONDS" as soon as each can be run.
prepare() {
    priority=
    dev_built=
    for stage; do
        began=$(seconds)
        # Once build/dev is built, tests may be running in it: later stages must not build it again.
        case $stage in
        dev | slow) [ -n "$dev_built" ] || { build dev all && dev_built=yes; } ;;
        asan | coverage) build "$stage" all ;;
        release) build release shoal ;;
        tsan) build tsan threaded ;;
        fuzz) build fuzz fuzzers ;;
        tidy) { [ -n "$dev_built" ] || configure dev; } && $priority sh tests/lint/tidy.sh . build/dev ;;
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

# show_skipped PRESET NAME...: a test that skips itself prints the reason last.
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

# run_ctest PRESET PARALLEL [CTEST-ARGUMENT...]: runs the tests of $stage.
run_ctest() {
    preset=$1
    parallel=$2
    log=$logs/$stage-tests.log
    shift 2
    began=$(seconds)
    steady ctest --test-dir "build/$preset" -j "$parallel" --output-on-failure --no-tests=error --no-label-summary "$@" \
        >"$log" 2>&1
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
    show_skipped "$preset" "$@"
    [ "$bad" -eq 0 ] || grep -vE '^ *[0-9]+/[0-9]+ Test .* Passed |^ *Start +[0-9]+:|^Internal ctest|^Test project|^Errors while' "$log"
}

# End-to-end tests wait more than they compute, so several run on each processor.
stage_dev() {
    run_ctest dev $((3 * jobs)) -LE '^slow$' -E '^lint_tidy$'
}

stage_slow() {
    run_ctest dev $((2 * jobs)) -L '^slow$'
}

stage_release() {
    run_ctest release 1 -R '^lint_hardening$'
}

# Every second end-to-end test, as a regular expression. The commit's hash decides which half.
half_of_e2e() {
    half=$(($(git rev-parse HEAD 2>/dev/null | cksum | cut -d' ' -f1) % 2))
    printf '%s\n' tests/e2e/test_*.sh | sed 's|.*/test_||; s|\.sh$||' | awk -v half="$half" 'NR % 2 == half' | paste -s -d'|'
}

# A sanitizer's findings depend on the code that runs, not on how often it runs. So a few seeds are enough, and the
# longest tests are left out. Half of the other end-to-end tests run for each commit, unless ASAN_ALL is set.
stage_asan() {
    long_sim='sim_steps|sim_mutate|test_sim_(lag|members|quiesce|repair|swarm)'
    long_e2e='slow_.*|addresses|captured_member|compat_data|damaged_stores|founding|large_file|lives|lost_chunks|lost_disk|manual|membership|power_cuts|reference|spaces?'
    [ -n "${ASAN_ALL:-}" ] || long_e2e="$long_e2e|$(half_of_e2e)"
    SIM_SEEDS=8 SIM_MINUTES=2 run_ctest asan $((2 * jobs)) -E "^($long_sim|e2e_($long_e2e))\$"
}

stage_tsan() {
    run_ctest tsan "$jobs" -L threads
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
    SIM_SEEDS=8 SIM_MINUTES=2 run_ctest coverage "$jobs" -L '^(unit|sim|seeds)$' -E '^sim_mutate'
    sh tests/coverage.sh build/coverage || count 0 1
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
        if [ "$status" -eq 0 ]; then
            count 1 0
            say "== $stage: prepared in $took s"
            "stage_$stage" </dev/null
        else
            count 0 1
            say "== $stage: FAILED"
            grep -vE '^\[[0-9]+/[0-9]+\] |^-- ' "$logs/$stage-build.log" | tail -n 60
        fi
    done
    count 0 "$left"
    say "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" -eq 0 ]
}

main() {
    { mkdir -p "$logs" && [ -w "$logs" ]; } || fatal "cannot write to $logs"
    stages=
    for stage; do
        case $stage in
        all) stages="$stages dev $later_stages" ;;
        rest) stages="$stages $later_stages" ;;
        dev | slow | release | asan | tsan | fuzz | tidy | coverage) stages="$stages $stage" ;;
        *) fatal "unknown stage '$stage'; use all, rest or any of: dev $later_stages coverage" ;;
        esac
    done
    # shellcheck disable=SC2086 # a list of words
    set -- $stages
    install_packages "$@"
    furnish_chroot
    prepare "$@" | run_prepared $#
}

[ $# -gt 0 ] || set -- dev
main "$@"
