# The report of versus.sh. Reads lines of ROW|SYSTEM|VALUE, and prints the medians and their ratios as Markdown.

BEGIN { systems[system_count = 1] = "this"; known_system["this"] }

{
    if (!($1 in known_row)) {
        known_row[$1]
        rows[++row_count] = $1
    }
    if (!($2 in known_system)) {
        known_system[$2]
        systems[++system_count] = $2
    }
    # Each series is kept sorted.
    for (i = ++count[$1, $2]; i > 1 && value[$1, $2, i - 1] > $3 + 0; i--) {
        value[$1, $2, i] = value[$1, $2, i - 1]
    }
    value[$1, $2, i] = $3 + 0
}

function median(row, name,    n) {
    n = count[row, name]
    return n ? (value[row, name, int((n + 1) / 2)] + value[row, name, int(n / 2) + 1]) / 2 : 0
}

function figure(x) {
    return sprintf(x < 100 ? "%.2f" : "%.0f", x)
}

function cell(row, name,    n) {
    n = count[row, name]
    if (n < 2) {
        return n ? figure(median(row, name)) : ""
    }
    return figure(median(row, name)) " (" figure(value[row, name, 1]) " to " figure(value[row, name, n]) ")"
}

function ratio(title, a, b) {
    if (a && b) {
        printf "| %s | %.2f |\n", title, a / b
    }
}

function own_ratio(row, other_row) {
    ratio(row " / " other_row, median(row, "this"), median(other_row, "this"))
}

END {
    for (s = 1; s <= system_count; s++) {
        head = head " " systems[s] " |"
        rule = rule "---:|"
    }
    print "| |" head "\n|---|" rule
    for (r = 1; r <= row_count; r++) {
        line = "| " rows[r] " |"
        for (s = 1; s <= system_count; s++) {
            line = line " " cell(rows[r], systems[s]) " |"
        }
        print line
    }

    print "\n| Ratio of medians | |\n|---|---:|"
    for (s = 2; s <= system_count; s++) {
        for (r = 1; r <= row_count; r++) {
            ratio(rows[r] ": this / " systems[s], median(rows[r], "this"), median(rows[r], systems[s]))
        }
    }
    ratio("coded put, s / MinIO's put", median("coded put, s", "this"), median("put, s", "MinIO"))
    ratio("coded put, disk use / MinIO's", median("coded put, disk use", "this"), median("put, disk use", "MinIO"))
    ratio("coded get to /dev/null, s / MinIO's get", median("coded get to /dev/null, s", "this"),
          median("get to /dev/null, s", "MinIO"))
    own_ratio("plain synced write of 3 copies, s", "put, s")
    for (r = 1; r <= row_count; r++) {
        if (rows[r] ~ /^S3 3-copy put.*, s$/) {
            own_ratio("plain synced write of 3 copies, s", rows[r])
        }
    }
    own_ratio("coded get to /dev/null, s", "coded get with a node down, s")
    own_ratio("compressed put of a tar, disk use", "put of a tar, disk use")
    own_ratio("compressed put of random data, s", "put, s")
}
