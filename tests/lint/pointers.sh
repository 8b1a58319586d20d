#!/bin/sh
# pointers.sh ROOT: each command, manual page and section that a message names exists. A message names a section as
# PAGE.md, "Title" or as "Title" in PAGE.md. The help of a command has no sections.
set -eu
. "$(dirname "$0")/common.sh"
cd "$1"

# shellcheck disable=SC2046 # the paths have no spaces
awk '
    # Removes the first match from `rest`, and leaves it in `found`.
    function take(pattern) {
        if (!match(rest, pattern)) return 0
        found = substr(rest, RSTART, RLENGTH)
        rest = substr(rest, RSTART + RLENGTH)
        return 1
    }
    function check(file, text,    part) {
        for (rest = text; take("\047shoal [a-z][a-z0-9-]*");) {
            split(found, part, " ")
            if (!(part[2] in commands)) print file ": no such command: " found
        }
        for (rest = text; take("shoal help [a-z][a-z0-9-]*");) {
            split(found, part, " ")
            if (!(part[3] in commands)) print file ": no such help: " found
        }
        for (rest = text; take("[ (][a-z0-9-]+[.]md[^a-z]");) {
            if (!(substr(found, 2, length(found) - 2) in pages)) print file ": no such page:" found
        }
        for (rest = text; take("[a-z0-9-]+[.]md, `[^`]+`");) {
            split(found, part, /, `|`/)
            if (!((part[1], part[2]) in sections)) print file ": no such section: " found
        }
        for (rest = text; take("`[A-Z][^`]+` in (the manual page )?([a-z0-9-]+[.]md|\047shoal help)");) {
            split(found, part, /` in (the manual page )?|`/)
            if (!((part[3], part[2]) in sections)) print file ": no such section: " found
        }
    }
    FILENAME ~ /[.]md$/ {
        page = substr(FILENAME, length("cli/manual/") + 1)
        pages[page]
        if (sub(/^#+ /, "")) sections[page, $0]
        next
    }
    /^const struct cli_command command_/ { in_command = 1 }
    in_command && /[.]name = "/ {
        split($0, quoted, "\"")
        commands[quoted[2]]
        in_command = 0
    }
    # Joins the string literals of a file. An escaped quote becomes a backtick.
    /"/ && !/^ *(\/?\*|#include)/ {
        gsub(/\\"/, "`")
        gsub(/\\n/, " ")
        for (rest = $0; take("\"[^\"]*\"");) {
            texts[FILENAME] = texts[FILENAME] substr(found, 2, length(found) - 2) (rest ~ /^[ \\]*$/ ? "" : "|")
        }
    }
    END { for (file in texts) check(file, texts[file]) }
' cli/manual/*.md $(sources | grep -E '^(cli|node)/') | fail_if_any
