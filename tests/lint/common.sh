# Sourced by every lint script: which files there are, and how a finding is told.

SOURCE_FOLDERS='crypto dht node cli simnet tests'

# All C files, one a line, of the current folder. Paths have no spaces: .c and .h names never do here.
sources() {
    for folder in $SOURCE_FOLDERS; do
        [ ! -d "$folder" ] || find "$folder" -name '*.[ch]' -type f
    done | sort
}

# Prints the files that changed since the commit in passed.txt, committed or not. Fails if the history lacks that commit.
changed_files() {
    read -r passed _ <tests/lint/passed.txt
    [ -e .git ] && git diff --name-only --diff-filter=d "$passed" -- 2>/dev/null && git ls-files --others --exclude-standard
}

need() {
    command -v "$1" >/dev/null 2>&1 || { echo "lint: $1 is missing (Debian: apt-get install $1)" >&2; exit 1; }
}

LINT_CACHE=${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/shoal-lint

# pinned PROGRAM VERSION [PACKAGE]: prints the path of that version of a linter, because other versions find other things.
# Debian 12 has the pinned versions. Elsewhere, the package is installed from PyPI.
pinned() {
    for candidate in "$1-${2%%.*}" "$1"; do
        "$candidate" --version 2>/dev/null | grep -qE "version:? $2" && command -v "$candidate" && return
    done
    venv=$LINT_CACHE/$1-$2
    mkdir -p "$LINT_CACHE"
    (
        flock 9
        [ ! -x "$venv/bin/$1" ] || exit 0
        python3 -m venv "$venv" && "$venv/bin/pip" install --quiet --disable-pip-version-check "${3:-$1}==$2.*"
    ) 9>"$venv.lock" >&2 || { echo "lint: $1 $2 is missing, and pip cannot install it" >&2; exit 1; }
    echo "$venv/bin/$1"
}

# Prints what it reads; fails when that is anything.
fail_if_any() {
    awk '{ print } END { exit NR > 0 }'
}
