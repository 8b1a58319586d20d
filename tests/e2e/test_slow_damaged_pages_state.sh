#!/bin/sh
# Each kind of page in the state of a node without replicas fails, for one start and for good.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/bad_pages.sh"

fill_node layout=flat
spoil_each_page meta

reset_node
offset=$(awk '$1 == "names" && $2 == "branch" {print $3}' "$work/pages")
expect 0 "--from reads around a bad sector" \
    with_bad_sector "$work/1/meta/data.mdb" "$offset" shoal 2 rescue --from "$work/1" --yes
grep -q "^readable files: *$((SMALL + LARGE))$" "$work/stdout" || fail "--from loses files: $(cat "$work/stdout")"
