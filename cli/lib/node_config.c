/* Reads and edits a node's configuration file, which has lines of NAME = VALUE. */
#include "cli/lib/node_config.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "node/text/text.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define BLANKS " \t"

static int __attribute__((format(printf, 3, 4))) fail(struct node_config *c, int status, const char *format, ...) {
    va_list list;
    va_start(list, format);
    (void)vsnprintf(c->error, sizeof(c->error), format, list);
    va_end(list);
    return status;
}

static int too_large(struct node_config *c, const char *path) {
    return fail(c, ERR_TOO_LARGE, "%s: a configuration file may have at most %d bytes", path, NODE_CONFIG_SIZE_MAX);
}

static bool ends_line(const char *text) {
    return *text == '\0' || *text == '#' || *text == ';';
}

/* Returns the text after the name and its separator, or NULL if the line does not start with a name. */
static char *parse_name(char *line, char out[NODE_CONFIG_NAME_SIZE]) {
    size_t size = 0;
    line += strspn(line, "-");
    for (; isalpha((unsigned char)line[size]) || line[size] == '-' || line[size] == '_'; size++) {
        if (size + 1 == NODE_CONFIG_NAME_SIZE) {
            return NULL;
        }
        out[size] = (char)(line[size] == '_' ? '-' : tolower((unsigned char)line[size]));
    }

    out[size] = '\0';
    if (size == 0 || !strchr("=:" BLANKS, line[size])) {
        return NULL;
    }
    char *rest = text_skip_blanks(line + size);
    if (*rest == '=' || line[size] == ':') {
        rest++;
    }
    return text_skip_blanks(rest);
}

/* Removes quotes, a trailing comment and trailing blanks in place. Returns NULL if the quotes do not match. */
static char *parse_value(char *text) {
    if (*text == '"' || *text == '\'') {
        char *end = strchr(text + 1, *text);
        if (!end || !ends_line(text_skip_blanks(end + 1))) {
            return NULL;
        }
        *end = '\0';
        return text + 1;
    }

    char *end = text;
    for (char *word = text; !ends_line(word); word = text_skip_blanks(end)) {
        end = word + strcspn(word, BLANKS);
    }
    *end = '\0';
    return text;
}

static int parse_line(struct node_config *c, const char *path, char *line, unsigned number) {
    struct node_config_entry entry = {.line = number};
    line = text_trim(line);
    if (ends_line(line)) {
        return 0;
    }
    char *rest = parse_name(line, entry.name);
    if (!rest) {
        return fail(c, ERR_INVALID, "%s:%u: syntax error: write NAME = VALUE, or start a comment with #", path, number);
    }

    entry.value = parse_value(rest);
    if (!entry.value) {
        return fail(c, ERR_INVALID, "%s:%u: %s: unmatched quote: quote the whole value", path, number, entry.name);
    }
    if (c->count == NODE_CONFIG_ENTRIES_MAX) {
        return fail(c, ERR_TOO_LARGE, "%s:%u: more than %d settings", path, number, NODE_CONFIG_ENTRIES_MAX);
    }
    c->entries[c->count++] = entry;
    return 0;
}

int node_config_parse(struct node_config *c, const char *path, const char *text, size_t size) {
    CHECK(path && text != c->text);
    c->count = 0;
    c->text[0] = '\0';
    if (size > NODE_CONFIG_SIZE_MAX) {
        return too_large(c, path);
    }

    memcpy(c->text, text, size);
    c->text[size] = '\0';
    memcpy(c->values, c->text, size + 1);
    char *rest = c->values;
    for (unsigned number = 1; rest; number++) {
        char *line = strsep(&rest, "\n");
        TRY(parse_line(c, path, line, number));
    }
    return 0;
}

static int status_of_errno(int error) {
    switch (error) {
    case ENOENT:
        return ERR_NOT_FOUND;
    case EILSEQ:
        return ERR_INVALID;
    default:
        return ERR_IO;
    }
}

int node_config_load(struct node_config *c, const char *path) {
    struct text text;
    c->count = 0;
    c->text[0] = '\0';
    int error = text_load(path, NODE_CONFIG_SIZE_MAX, &text);
    if (error == EFBIG) {
        return too_large(c, path);
    }
    if (error != 0) {
        return fail(c, status_of_errno(error), "cannot open the configuration file %s: %s", path,
                    text_strerror(&text, error));
    }
    int rc = node_config_parse(c, path, text.bytes, text.size);
    text_release(&text);
    return rc;
}

const struct node_config_entry *node_config_find(const struct node_config *c, const char *name) {
    for (unsigned i = 0; i < c->count; i++) {
        if (strcmp(c->entries[i].name, name) == 0) {
            return &c->entries[i];
        }
    }
    return NULL;
}

/* ---- editing ---------------------------------------------------------------------------------------------------- */

static bool line_sets(const struct node_config *c, unsigned line, const char *name) {
    for (unsigned i = 0; i < c->count; i++) {
        if (c->entries[i].line == line) {
            return strcmp(c->entries[i].name, name) == 0;
        }
    }
    return false;
}

static void write_values(FILE *f, const char *name, const char *const *values, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const char *value = values[i];
        const char *quote = "";
        if (strchr(value, '"')) {
            quote = "'";
        } else if (value[0] == '\0' || strpbrk(value, BLANKS "#;'")) {
            quote = "\"";
        }
        fprintf(f, "%s = %s%s%s\n", name, quote, value, quote);
    }
}

int node_config_set(struct node_config *c, const char *path, const char *name, const char *const *values,
                    size_t count) {
    char text[NODE_CONFIG_SIZE_MAX + 2] = ""; /* one byte above the limit, so that the parser refuses an overflow */
    for (size_t i = 0; i < count; i++) {
        const bool has_both_quotes = strchr(values[i], '"') && strchr(values[i], '\'');
        if (strpbrk(values[i], "\r\n") || has_both_quotes) {
            return fail(c, ERR_INVALID, "%s: %s cannot contain a line break or both kinds of quote", path, name);
        }
    }

    FILE *f = fmemopen(text, sizeof(text), "w");
    CHECK(f);
    const struct node_config_entry *first = node_config_find(c, name);
    const char *line = c->text;
    for (unsigned number = 1; *line != '\0'; number++) {
        size_t size = strcspn(line, "\n");
        if (!line_sets(c, number, name)) {
            fprintf(f, "%.*s\n", (int)size, line);
        } else if (number == first->line) {
            write_values(f, name, values, count);
        }
        line += size;
        if (*line == '\n') {
            line++;
        }
    }

    if (!first) {
        write_values(f, name, values, count);
    }
    (void)fclose(f);
    return node_config_parse(c, path, text, strnlen(text, sizeof(text)));
}
