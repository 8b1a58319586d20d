#!/bin/sh
# An error names its object, and the valid choices or the command that lists them.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

swarm 1
echo text | shoal 1 put - docs/a || fail "cannot store a file"
expect 0 "a key" shoal 1 kv put app colour blue
expect 0 "a file system" shoal 1 bucket create home layout=fs

listed="no such space; see 'shoal space ls'"
refused 3 "kv nope: $listed" "a get in a missing space" shoal 1 kv get nope colour
refused 3 "kv nope: $listed" "a listing of a missing space" shoal 1 kv ls nope
for verb in stat compact rm; do
    refused 3 "space $verb nope: $listed" "$verb of a missing space" shoal 1 space "$verb" nope
done
refused 1 "kv app: that revision does not exist" "a future revision" shoal 1 kv get app colour --at 999999
refused 1 "kv renew app 999: the lease has expired" "an unknown lease" shoal 1 kv renew app 999
refused 1 "'sise=1': expected a setting .*history-size=" "a mistyped setting of a space" shoal 1 space set app sise=1
refused 1 "'size=x': expected a quota" "a wrong value for a space" shoal 1 space set app size=x

refused 2 "'lyout=fs': use layout=, versions=" "a mistyped setting of a new bucket" shoal 1 bucket create new lyout=fs
refused 2 "'lyout=fs': use versions=" "only a new bucket takes a layout" shoal 1 bucket set docs lyout=fs
refused 1 "use an ordinary bucket" "versioning in a file system" shoal 1 bucket set home versioning=enabled
refused 3 "bucket docs: no such bucket with layout=fs" "snapshots of an ordinary bucket" shoal 1 snapshot ls docs
refused 3 "snapshot rm home nope: no such snapshot" "a missing snapshot" shoal 1 snapshot rm home nope

refused 2 "'docs/' is a bucket: give -r" "rm of a bucket" shoal 1 rm docs/
refused 2 "'docs/' is a bucket: give -r" "undo of a bucket" shoal 1 undo docs/
refused 2 "'docs/' is a bucket: name a file in it" "a command without -r" shoal 1 stat docs/

refused 3 "client revoke nope: no such client" "a missing client" shoal 1 client revoke nope
refused 3 "client set nope: no such client" "a change of a missing client" shoal 1 client set nope --allow read
refused 3 "remove 9: the swarm has no such node" "a missing node" shoal 1 remove --dry-run 9
refused 2 "'0': --weight takes a number from 1 to 1000" "a wrong weight" shoal 1 service register db 10.0.0.1:1 --weight 0
refused 2 "'x': --pick takes weighted, .* or hash=KEY" "a wrong choice" shoal 1 service resolve db --pick x

while IFS='|' read -r wanted words <&3; do
    # shellcheck disable=SC2086 # a list of words
    refused 2 "too few arguments: expected $wanted" "$words" shoal 1 $words
done 3<<END
DIRECTORY FOLDER|sync directory
DIRECTORY \\[FOLDER|sync --two-way
SOURCE TARGET|sync --to-swarm offsite docs
SPACE KEY|kv get app
get, put, rm|kv
BUCKET SETTING|bucket set docs
NAME HOST:PORT|service register db
SPACE SETTING|space set app
NAME TOKEN|lock release nightly
NODE;|ok-to-stop
NODE SETTING|set 1
END
