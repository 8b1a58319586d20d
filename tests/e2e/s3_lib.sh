# Runs the S3 tests in tests/s3 with the current clients from PyPI. Source lib.sh first.
#
# The clients are installed once into the virtual environment $SHOAL_S3_VENV, by default s3-venv beside the build
# directory. Remove it to get newer ones.
# shellcheck shell=dash
# shellcheck disable=SC2154 # lib.sh sets $e2e and $work
s3_venv=${SHOAL_S3_VENV:-$(realpath -m "$TOOLS/../s3-venv")}
s3_packages='boto3 awscli fsspec pytest pyarrow pyiceberg s3cmd sqlalchemy'

install_s3_clients() (
    flock 9
    [ "$(cat "$s3_venv/installed" 2>/dev/null)" != "$s3_packages" ] || exit 0
    # shellcheck disable=SC2086 # a list
    python3 -m venv "$s3_venv" &&
        "$s3_venv/bin/pip" install --quiet --disable-pip-version-check --no-compile --retries 1 --timeout 10 $s3_packages &&
        echo "$s3_packages" >"$s3_venv/installed"
) 9>"$s3_venv.lock"

need_s3_clients() {
    install_s3_clients >"$work/install" 2>&1 ||
        skip "the S3 clients cannot be installed from PyPI: $(tail -n 1 "$work/install")"
}

run_s3_tests() { # PYTEST-ARGUMENT...
    need_s3_clients
    SHOAL=$(realpath "$SHOAL")
    cd "$e2e/../s3" || exit 1
    SHOAL=$SHOAL WORK=$work PATH=$s3_venv/bin:$PATH PYTHONPYCACHEPREFIX=$s3_venv/cache PYTHONDONTWRITEBYTECODE='' \
        python -m pytest --basetemp="$work/tmp" "$@" ||
        fail "the S3 tests"
    ok "the S3 tests"
}
