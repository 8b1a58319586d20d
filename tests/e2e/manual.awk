# Reads one Markdown page for test_manual.sh, which describes the markers. Writes into the directory `out`:
#
#   block.LINE  the commands of the sh or console block that begins at that line
#   shown.LINE  the whole console block
#   quoted.LINE the text block that directly follows the sh block
#   steps       a shell script with one call of `step` for each marker and one of `block` for each block that runs
#   commands    "LINE COMMAND [OPTION...]" for each use of shoal in a block or in inline code
#   links       "LINE TARGET" for each relative link

function quoted(text) {
    gsub(/'/, "'\\''", text)
    return "'" text "'"
}

# The options of a command end with the command itself, or at "--".
function note_commands(text,    words, count, i, word, found) {
    sub(/(^|[ \t])#.*/, "", text)
    sub(/docker exec shoal /, "", text) # the name of a container
    gsub(/[|;&()'"]/, " ; ", text)
    count = split(text, words, /[ \t]+/)
    for (i = 1; i < count; i++) {
        if (words[i] != "shoal" || words[i + 1] !~ /^[a-z]/ || words[i - 1] ~ /^(-.*|adduser|man)$/ && words[i - 1] != "--") {
            continue
        }
        found = words[++i]
        while (i < count && words[i + 1] != "--" && words[i + 1] != ";") {
            word = words[++i]
            sub(/=.*/, "", word)
            if (word ~ /^--?[a-z]/) {
                found = found " " word
            }
        }
        print FNR, found >(out "/commands")
    }
}

# Quoted arguments hold no options, but they may hold commands: sh -c 'shoal ...'.
function note_code(text,    inner) {
    while (match(text, /'[^']*'|"[^"]*"/)) {
        inner = substr(text, RSTART + 1, RLENGTH - 2)
        text = substr(text, 1, RSTART - 1) "TEXT" substr(text, RSTART + RLENGTH)
        note_code(inner)
    }
    note_commands(text)
}

function note_prose(text,    rest, target) {
    for (rest = text; match(rest, /`shoal [^`]*`/);) {
        target = substr(rest, RSTART + 1, RLENGTH - 2)
        rest = substr(rest, RSTART + RLENGTH)
        note_code(target)
    }
    for (rest = text; match(rest, /\]\([^)]*\)/);) {
        target = substr(rest, RSTART + 2, RLENGTH - 3)
        rest = substr(rest, RSTART + RLENGTH)
        if (target !~ /^[a-z]+:/) {
            print FNR, target >(out "/links")
        }
    }
}

BEGIN {
    printf "" >(out "/steps")
    printf "" >(out "/commands")
    printf "" >(out "/links")
}

/^ *```/ && fenced {
    if (shell && !skipped) {
        print "block", shell >(out "/steps")
    }
    previous = skipped ? 0 : shell
    fenced = shell = skipped = 0
    next
}

/^ *```/ {
    fenced = 1
    indent = index($0, "`")
    shell = $0 ~ /```(sh|bash|shell|console)$/ ? FNR : 0
    console = $0 ~ /```console$/
    quotes = $0 ~ /```text$/ ? previous : 0
    if ($0 ~ /```text$/ && !quotes && !skipped) {
        print FILENAME ":" FNR ": no test compares this output"
        exit 1
    }
    next
}

fenced && quotes {
    print substr($0, indent) >(out "/quoted." quotes)
}

# The script prints each command before it runs it, so its output is the whole session.
shell && console {
    text = substr($0, indent)
    print text >(out "/shown." shell)
    if (text ~ /^\$ /) {
        print "printf '%s\\n' " quoted(text) "\n" substr(text, 3) >(out "/block." shell)
        note_code(substr(text, 3))
    }
    next
}

shell {
    print substr($0, indent) >(out "/block." shell)
    continued = continued $0
    if (!sub(/\\$/, "", continued)) {
        note_code(continued)
        continued = ""
    }
}

fenced {
    next
}

/^ *<!-- test: skip .+ -->$/ {
    skipped = 1
    next
}

/^ *<!-- test: .+ -->$/ {
    sub(/^ *<!-- test: /, "")
    sub(/ -->$/, "")
    print "step", FNR, quoted($0) >(out "/steps")
    next
}

NF > 0 {
    previous = 0
    note_prose($0)
}
