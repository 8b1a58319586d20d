# Prints the functions that zsh.in calls: the list of commands, and the _arguments specification of each.

function quote(text) {
    return "'" replace(text, "'", "'\\''") "'"
}

function action(text) {
    if (choices(text) != "") {
        return "(" choices(text) ")"
    }
    return text == "DIR" ? "_files -/" : text == "FILE" ? "_files" : " "
}

# The leading * allows an option to be repeated.
function specification(name, value, text) {
    text = "[" replace(replace(first_sentence(text), "\\", "\\\\"), "]", "\\]") "]"
    if (value == "") {
        return quote("*" name text)
    }
    return quote("*" name (name ~ /^--/ ? "=" : "+") text ":" replace(value, ":", "\\:") ":" action(value))
}

function print_command(c,    i, j, count, name) {
    printf "    %s) specs+=(\n", c
    for (i = 1; i <= options[c]; i++) {
        count = split(names[c, i], name, " ")
        for (j = 1; j <= count; j++) {
            print "        " specification(name[j], argument[c, i], description[c, i])
        }
    }
    if (subcommands[c] != "") {
        print "        " quote("1:subcommand:(" subcommands[c] ")")
    }
    print "    ) ;;"
}

function print_commands(    i) {
    print "_shoal_commands() {\n    local -a entries=("
    for (i = 1; i <= commands; i++) {
        print "        " quote(command[i] ":" summary[command[i]])
    }
    print "    )\n    _describe -t commands command entries\n}\n"
    print "_shoal_add_specs() {\n    case $1 in"
    for (i = 1; i <= commands; i++) {
        print_command(command[i])
    }
    print "    esac\n}"
}
