# Prints the command reference in man(7) format: a section for each topic, a subsection for each command.

# Escapes the characters that roff would interpret, or would replace with typographic ones that a shell rejects.
function roff(text) {
    text = replace(text, "\\", "\\e")
    text = replace(text, "-", "\\-")
    text = replace(text, "'", "\\(aq")
    text = replace(text, "`", "\\(ga")
    text = replace(text, "~", "\\(ti")
    text = replace(text, "^", "\\(ha")
    return text ~ /^\./ ? "\\&" text : text
}

function print_options(c,    i, tag) {
    for (i = 1; i <= options[c]; i++) {
        tag = "\\fB" roff(replace(names[c, i], " ", ", ")) "\\fR"
        print ".TP"
        print tag (argument[c, i] == "" ? "" : " \\fI" roff(argument[c, i]) "\\fR")
        print roff(description[c, i])
    }
}

# Indented lines are examples or tables, and keep their layout. Other lines are filled.
function print_paragraphs(c,    i, text, verbatim, open) {
    for (i = 1; i <= lines[c] + 1; i++) {
        text = line[c, i]
        if (verbatim && text !~ /^ /) {
            print ".fi"
            verbatim = 0
        }
        if (text == "") {
            open = 0
            continue
        }
        if (!open) {
            print ".PP"
            open = 1
        }
        if (!verbatim && text ~ /^ /) {
            print ".nf"
            verbatim = 1
        }
        print roff(text)
    }
}

function print_commands(    i, c) {
    for (i = 1; i <= commands; i++) {
        c = command[i]
        if (topic[c] != topic[command[i - 1]]) {
            print ".SH COMMANDS: " toupper(topic[c])
        }
        print ".SS shoal " roff(c)
        print roff(toupper(substr(summary[c], 1, 1)) substr(summary[c], 2)) "."
        printf ".PP\n.nf\n%s.fi\n", roff(synopsis[c])
        print_options(c)
        print_paragraphs(c)
    }
}
