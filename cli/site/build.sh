#!/bin/sh
# build.sh PROGRAM OUT: builds the site in OUT/html. It replaces OUT/html and OUT/pages.
set -eu
shoal=${1:?usage: build.sh PROGRAM OUT}
out=$(realpath -m "${2:?usage: build.sh PROGRAM OUT}")
top=$(cd "$(dirname "$0")/../.." && pwd)
here=$top/cli/site pages=$out/pages

navigation() { # FOLDER: translates the headings and list items of its index
    sed -n "s|^## \(.*\)|  - \"\1\":|p; s|^- \[\([^]]*\)\](\([^)]*\)).*|    - \"\1\": $1/\2|p" "$pages/$1/index.md" |
        sed "s|$1/\.\./||"
}

unlisted=$(cd "$top/cli/manual" && for page in *.md; do
    [ "$page" = index.md ] || grep -q "^- \[[^]]*\]($page)" index.md || printf ' %s' "$page"
done)
if [ -n "$unlisted" ]; then
    echo "the navigation lacks these pages; add them to cli/manual/index.md:$unlisted" >&2
    exit 1
fi

cmake -DSOURCE="$top" -DOUT="$pages" '-DOTHERS=README.md;CHANGELOG.md;crypto/TRUST.md;node/base/METRICS.md' \
    -P "$top/cli/packaging/stage_docs.cmake"
sed -i 's/^ *<!-- .* -->$//' "$pages"/*.md "$pages"/manual/*.md
# Python-Markdown needs four spaces for the body of a numbered step, and a blank line before the next step.
sed -i '/^[0-9]\. /,/^[^ 0-9]/ { s/^   /    /; s/^[2-9]\. /\n&/; }' "$pages"/*.md "$pages"/manual/*.md
cp "$here/site.css" "$pages"

mkdir "$pages/commands"
"$shoal" help >"$out/overview.txt"
sed -n 's/^  shoal \([^ ]*\).*/\1/p' "$out/overview.txt" | xargs -n 1 "$shoal" help >"$out/commands.txt"
echo %COMMANDS% | awk -v out="$pages/commands" -f "$top/cli/reference/help.awk" -f "$here/commands.awk" \
    input=overview "$out/overview.txt" input=commands "$out/commands.txt" input=template - >"$pages/commands/index.md"

{
    cat "$here/mkdocs.yml"
    navigation manual
    printf '  - Commands:\n    - All commands: commands/index.md\n'
    navigation commands | grep '\.md$' | sort
} >"$out/mkdocs.yml"
mkdocs build --strict --config-file "$out/mkdocs.yml"
python3 "$here/check.py" "$out/html"
