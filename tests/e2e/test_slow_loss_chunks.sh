#!/bin/sh
# Arcs start empty. The chunks of their files stay on the survivor until the loss is accepted, after each kind of rescue.
# shellcheck source=tests/e2e/loss_lib.sh
. "$(dirname "$0")/loss_lib.sh"

uses_less() { # N BYTES
    [ "$(status_json "$1" '.members[0].used')" -lt "$2" ]
}

names_lost_files() { # N CAUSE
    expect 7 "the record after $2" shoal "$1" lost --record --json
    jq -e --arg cause "$2" '.[0].name == $cause and any(.[]; .kind == "file" and (.name | startswith("plain/")))' stdout \
        >/dev/null || fail "it is: $(cat stdout)"
}

swarm 2 --arcs 256 --replicas 1
create_buckets
mkdir files
for i in $(seq 12); do
    random_file "files/$i" 2200000
done
for i in $(seq 8); do # Some of them lie on node 2.
    must shoal 1 bucket create "tree$i" layout=fs
    random_file "in/$i" 2200000
    must put 1 "in/$i" "tree$i/file"
done
must shoal 1 sync files plain/
must shoal 1 sync files private/
stop 1 2
cp -a 1 early
cp -a 1 alone

launch 1
wait_for 90 'the dry run' eval 'shoal 1 abandon >report 2>&1; grep -q -e "--yes 2" report'
sed -n '/files of any age/,$p' report | grep -qx '  plain' || fail "the dry run: $(cat report)"
expect 0 'the rescue' settled shoal 1 abandon --yes 2
wait_for 180 'its end' grep -q 'the rescue is complete' 1.log
names_lost_files 1 abandon

# Only chunks with a reference follow their arcs to another node.
join 3 1
expect 0 'the survivor is replaced' shoal 3 drain 1
stop 3
rm -r early/chunks
expect 0 'all disks together' shoal 4 rescue --from early 2 3/chunks --yes
start 4
for bucket in plain private; do
    must shoal 4 get -r "$bucket/" "got-$bucket"
    expect 0 "have all files of $bucket" diff -r files "got-$bucket"
done
for i in $(seq 8); do
    must_be_same 4 "tree$i/file" "in/$i"
done
stop 4

expect 0 'one directory' shoal 5 rescue --from alone --empty-arcs --yes
start 5
names_lost_files 5 rescue
stop 5
expect 0 'one node' shoal alone rescue --alone --empty-arcs --yes
start alone
names_lost_files alone rescue
used=$(status_json alone '.members[0].used')
expect 0 'the acceptance' shoal alone lost --accept
wait_for 90 'free space' uses_less alone $((used - 2000000))
