# Writes the page of each command into the directory `out`, and prints a list of them in Markdown.

function html(text) {
    return replace(replace(text, "&", "&amp;"), "<", "&lt;")
}

# Indented lines are examples or tables, and keep their layout.
function write_paragraphs(c, page,    i, tag, open) {
    for (i = 1; i <= lines[c] + 1; i++) {
        tag = line[c, i] ~ /^ / ? "pre" : "p"
        if (open && (tag != open || line[c, i] == "")) {
            print "</" open ">\n" >page
            open = ""
        }
        if (line[c, i] == "") {
            continue
        }
        print (open ? "" : "<" tag ">") html(line[c, i]) >page
        open = tag
    }
}

function write_options(c, page,    i, label) {
    print "## Options\n\n<table>" >page
    for (i = 1; i <= options[c]; i++) {
        label = replace(names[c, i], " ", ", ") " " argument[c, i]
        print "<tr><td><code class=\"option\">" html(label) "</code></td><td>" html(description[c, i]) "</td></tr>" >page
    }
    print "</table>" >page
}

function write_page(c,    page) {
    page = out "/" c ".md"
    print "# shoal " c "\n\n" toupper(substr(summary[c], 1, 1)) substr(summary[c], 2) ".\n" >page
    print "```text\n" synopsis[c] "```\n" >page
    write_paragraphs(c, page)
    if (options[c]) {
        write_options(c, page)
    }
    close(page)
}

function print_commands(    i, c) {
    print "# Commands"
    for (i = 1; i <= commands; i++) {
        c = command[i]
        if (topic[c] != topic[command[i - 1]]) {
            print "\n## " topic[c] "\n"
        }
        print "- [" c "](" c ".md): " summary[c]
        write_page(c)
    }
}
