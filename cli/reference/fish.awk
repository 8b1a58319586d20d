# Prints a `complete` line for each command, list of subcommands and option.

function quote(text) {
    return "'" replace(replace(text, "\\", "\\\\"), "'", "\\'") "'"
}

function value_flags(text) {
    if (choices(text) != "") {
        return " -x -a " quote(choices(text))
    }
    return text == "" ? "" : text == "DIR" ? " -x -a '(__fish_complete_directories)'" : text == "FILE" ? " -r" : " -x"
}

function name_flags(text,    name, count, i, flags) {
    count = split(text, name, " ")
    for (i = 1; i <= count; i++) {
        if (name[i] ~ /^--/) {
            flags = flags " -l " substr(name[i], 3)
        } else {
            flags = flags (length(name[i]) == 2 ? " -s " : " -o ") substr(name[i], 2)
        }
    }
    return flags
}

function print_command(c,    i, condition) {
    print "complete -c shoal -n '__shoal_command_is \"\" help' -f -a " c " -d " quote(summary[c])
    condition = "__shoal_command_is " c
    if (subcommands[c] != "") {
        print "complete -c shoal -n " quote(condition "; and not __fish_seen_subcommand_from " subcommands[c] \
            "; and not contains -- -- (commandline -opc)") \
            " -f -a " quote(subcommands[c])
    }
    for (i = 1; i <= options[c]; i++) {
        print "complete -c shoal -n " quote(condition) name_flags(names[c, i]) value_flags(argument[c, i]) \
            " -d " quote(first_sentence(description[c, i]))
    }
}

function print_commands(    i) {
    for (i = 1; i <= commands; i++) {
        print_command(command[i])
    }
}
