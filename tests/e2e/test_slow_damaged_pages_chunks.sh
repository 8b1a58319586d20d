#!/bin/sh
# Each kind of page in the chunks of a node without replicas fails, for one start and for good.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/bad_pages.sh"

fill_node layout=flat
spoil_each_page chunks

page='chunks: a file that cannot be opened'
reset_node
mkdir -p "$work/1/chunks/1/data.mdb"
refused 1 'chunks/1/data.mdb: Is a directory' "$page" shoal 1 node --listen 127.0.0.1:0

is_scrubbed() {
    [ "$(status_json 1 '.damage.chunks.mended > 0')" = true ]
}

page='chunks: an original'
reset_node
offset=$(awk '$1 == "chunks" && $2 == "leaf" {print $3}' "$work/pages")
with_bad_sector "$work/1/chunks/data.mdb" "$offset" starts || fail "$page: the node does not start"
find_missing
wait_for 60 "$page: 'shoal lost' names the files" lists_missing
wait_for 30 "$page: the scrub ends" is_scrubbed
stop_node 1
expect 0 "$page outlasts the scrub" shoal 2 rescue --from "$work/1" --yes
grep -q "^readable files: *$((SMALL + LARGE))$" "$work/stdout" || fail "$page: --from does not use it"
