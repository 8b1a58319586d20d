# Parses the help texts, then copies a template. The line %COMMANDS% in the template is replaced by the output of
# print_commands(), which a second awk file defines.
#
# The help of a command is a title line and blocks separated by blank lines: the synopsis, the options (if any), and
# paragraphs. The tables below are indexed by the command's name c, and by positions that start at 1:
#
#   command[i], commands        the names, in the order of the command table
#   topic[c], summary[c]        the heading above the command in the overview, and its one-line description
#   synopsis[c]                 the lines of the synopsis
#   subcommands[c]              words separated by spaces, such as "get put rm"
#   names[c, i], options[c]     the spellings of an option, such as "-d --data"
#   argument[c, i]              its argument, such as "DIR" or "text|json"; empty if it takes none
#   description[c, i]           its description, on one line
#   line[c, i], lines[c]        the remaining lines, including the blank ones

function replace(text, from, to,    at, result) {
    result = ""
    while ((at = index(text, from)) > 0) {
        result = result substr(text, 1, at - 1) to
        text = substr(text, at + length(from))
    }
    return result text
}

function trim(text) {
    sub(/^ +/, "", text)
    return text
}

# Shortens a description for a completion menu.
function first_sentence(text) {
    sub(/\.( [^a-z].*)?$/, "", text)
    return text
}

# Returns the words of an argument such as "text|json", or "" if the argument is a placeholder.
function choices(text) {
    return text ~ /^[a-z]+(\|[a-z]+)+$/ ? replace(text, "|", " ") : ""
}

# A subcommand is a lower-case word that comes first in a synopsis line, not counting the parts in brackets.
# A word before a setting, as in "set swarm replicas=N", is an operand.
function parse_subcommands(text,    word, verb, count, i) {
    while (gsub(/\[[^][]*\](\.\.\.)?/, "", text) > 0) {
    }
    if (split(text, word, " ") < 3 || word[3] !~ /^[a-z][a-z|-]*$/ || word[4] ~ /=/) {
        return
    }
    count = split(word[3], verb, "|")
    for (i = 1; i <= count; i++) {
        if (!((current, verb[i]) in seen)) {
            seen[current, verb[i]] = 1
            subcommands[current] = trim(subcommands[current] " " verb[i])
        }
    }
}

function parse_option(text,    gap, word, count, i, n) {
    n = ++options[current]
    gap = index(text "  ", "  ")
    description[current, n] = trim(substr(text, gap))
    count = split(substr(text, 1, gap - 1), word, /,? /)
    for (i = 1; i <= count; i++) {
        if (word[i] ~ /^-./) {
            names[current, n] = trim(names[current, n] " " word[i])
        } else {
            argument[current, n] = word[i]
        }
    }
}

input == "overview" {
    if (/^[A-Z].*:$/) {
        heading = substr($0, 1, length($0) - 1)
    } else if (/^  shoal /) {
        command[++commands] = $2
        topic[$2] = heading
    }
    next
}

input == "commands" {
    if ($1 == "shoal" && $2 == command[parsed + 1] ":") {
        current = command[++parsed]
        summary[current] = substr($0, index($0, ":") + 2)
        block = "title"
    } else if ($0 == "" && block != "text") {
        block = block == "title" ? "synopsis" : "between"
    } else if (block == "synopsis") {
        synopsis[current] = synopsis[current] substr($0, 3) "\n"
        if ($1 == "shoal") {
            parse_subcommands($0)
        }
    } else if (/^  -/ && block != "text") {
        block = "options"
        parse_option(trim($0))
    } else if (block == "options") {
        description[current, options[current]] = trim(description[current, options[current]] " " trim($0))
    } else {
        block = "text"
        line[current, ++lines[current]] = $0
    }
    next
}

$0 == "%COMMANDS%" {
    print_commands()
    next
}

{
    print
}

END {
    if (commands == 0 || parsed != commands) {
        print "help.awk: found the help of " parsed + 0 " of " commands + 0 " commands" >"/dev/stderr"
        exit 1
    }
}
