# Clients of two releases that exchange data during an upgrade. Source it after upgrade_lib.sh.
# shellcheck shell=dash disable=SC2154 # variables of lib.sh
cd "$work" || exit 1
export XDG_CONFIG_HOME="$work/config" SHOAL_BUCKET_KEYS="$work/keys"
exchanges=0

must() { # COMMAND...
    "$@" >must.out 2>&1 || fail "$*: $(cat must.out)"
}

# prepare_clients N: creates a bucket of each kind, and the login "remote".
prepare_clients() {
    must shoal "$1" bucket create shared layout=fs
    must shoal "$1" bucket create --encrypt private
    must "$SHOAL" login --as remote "$(shoal "$1" invite --client --allow write)"
    mkdir sent
}

# exchange WRITER WAY READER WAY: each way is the option that selects a node or a login. The tree changes every time.
exchange() {
    local bucket
    exchanges=$((exchanges + 1))
    rm -f "sent/$((exchanges - 4))"
    echo "$exchanges" >"sent/$exchanges"
    random_file sent/chunk 100000
    for bucket in plain shared private; do
        must "$1" sync "$2" --delete sent "$bucket/mixed/"
        must "$3" sync "$4" --delete --back "received-$bucket" "$bucket/mixed/"
        must diff -r sent "received-$bucket"
    done
    must "$1" lock "$2" mixed -- "$3" counter "$4" add exchanges
    [ "$(cat must.out)" = "$exchanges" ] || fail "the counter is $(cat must.out) after $exchanges exchanges"
}
