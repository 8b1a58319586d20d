#!/bin/sh
# The manual's site builds, with every page in its navigation and no dead link.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
site=$e2e/../../cli/site

sh "$site/build.sh" "$SHOAL" "$work/site" || fail "the site does not build"
for page in manual/tutorial commands/put; do
    grep -q "\"$page.html" "$work/site/html/search/search_index.json" || fail "the search lacks $page"
done
! grep -rlE --include='*.html' '```|\|---' "$work/site/html" || fail "these pages show raw Markdown"
! grep -rlE --include='*.html' '<ol start|^[0-9]\. ' "$work/site/html" || fail "these pages have broken lists of steps"

mkdir -p "$work/tree/cli/manual"
cp -r "$site" "$work/tree/cli"
touch "$work/tree/cli/manual/index.md" "$work/tree/cli/manual/new.md"
expect 1 'a page that the index lacks' sh "$work/tree/cli/site/build.sh" "$SHOAL" "$work/other"
grep -q ' new.md' "$work/stderr" || fail "that page is not named"
for link in none.html '#none'; do
    echo "<a href='$link'></a>" >"$work/tree/page.html"
    expect 1 "a dead link to $link" python3 "$site/check.py" "$work/tree"
done
