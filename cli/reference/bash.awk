# Prints the assignments that fill the tables of bash.in.

function print_command(c,    i, j, count, name, all) {
    for (i = 1; i <= options[c]; i++) {
        all = all names[c, i] " "
        count = argument[c, i] == "" ? 0 : split(names[c, i], name, " ")
        for (j = 1; j <= count; j++) {
            printf "_shoal_arguments['%s %s']='%s'\n", c, name[j], argument[c, i]
        }
    }
    printf "_shoal_options['%s']='%s--help'\n", c, all
    if (subcommands[c] != "") {
        printf "_shoal_subcommands['%s']='%s'\n", c, subcommands[c]
    }
}

function print_commands(    i) {
    for (i = 1; i <= commands; i++) {
        print_command(command[i])
    }
}
