# Shared by make.sh and tests/e2e/test_compat_store5.sh.
# shellcheck shell=dash disable=SC2034 # Variables are shared with those scripts.
BUCKETS='packed coded converted later'
CODED_SIZE=1950192 # two chunks as three shards each

content_of() { # BUCKET
    yes "a line of the bucket $1" | head -c 1300000
}

stored_size_of() { # N BUCKET
    shoal "$1" bucket --json --stored stat "$2" | jq .stored_size
}

describe_buckets() { # N
    local bucket
    for bucket in $BUCKETS; do
        shoal "$1" bucket --json --stored stat "$bucket" | jq -c '{name, class, after_seconds, compress, size, stored_size}'
    done
}
