#!/bin/sh
# test_slow_minio.sh [PYTEST-ARGUMENT...]: moves a real MinIO server with shoal-migrate, and tries MinIO's clients.
# It needs minio and mc in PATH, or micromamba to install them from conda-forge.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
SHOAL_S3_VENV=$(realpath -m "$TOOLS/../minio-venv")
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"
s3_packages='boto3 minio==7.2.20 pytest tqdm'

need_s3_clients
export PATH="$s3_venv/conda/bin:$PATH" NODE_PATH="$s3_venv/node_modules"
{ command -v minio >/dev/null && command -v mc >/dev/null; } ||
    micromamba create -q -y -p "$s3_venv/conda" -c conda-forge minio-server=2025.01.20 minio-client=2025.08.13 ||
    skip "MinIO is not installed"
[ -d "$NODE_PATH/minio" ] ||
    npm install --silent --no-audit --ignore-scripts --prefix "$s3_venv" minio@8.0.7 aws-sdk@2.1693.0 ||
    skip "the JavaScript SDKs cannot be installed from npm"
run_s3_tests with_minio_server.py with_minio_clients.py "$@"
