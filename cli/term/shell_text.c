/* Quotes words for a shell. Invisible characters need the form $'...' of POSIX.1-2024. */
#include "cli/term/shell_text.h"

#include <ctype.h>
#include <string.h>

#include "cli/term/format.h"
#include "node/base/name_escape.h"

static void append_bytes(struct shell_text *text, const char *bytes, size_t size) {
    if (size >= sizeof(text->bytes) - text->size) {
        text->is_cut = true;
        return;
    }
    memcpy(text->bytes + text->size, bytes, size);
    text->size += size;
}

static void append(struct shell_text *text, const char *more) {
    append_bytes(text, more, strlen(more));
}

static bool needs_quotes(const char *word) {
    for (const char *at = word; *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && !strchr("+,-./:@_", *at)) {
            return true;
        }
    }
    return word[0] == '\0';
}

/* Appends the first character inside single quotes, and returns the number of bytes that it has used. */
static size_t append_character(struct shell_text *text, const char *at) {
    char escape[sizeof("'$'\\377''")];
    const size_t size = name_character_size((const uint8_t *)at, strlen(at));
    if (size == 0 || iscntrl((unsigned char)*at) || format_hidden(at, size) > 0) {
        (void)snprintf(escape, sizeof(escape), "'$'\\%03o''", (unsigned char)*at);
    } else if (*at == '\'' || *at == '\\') { /* fish interprets a backslash also inside single quotes. */
        (void)snprintf(escape, sizeof(escape), "'\\%c'", *at);
    } else {
        append_bytes(text, at, size);
        return size;
    }
    append(text, escape);
    return 1;
}

static void append_word(struct shell_text *text, const char *word) {
    if (!needs_quotes(word)) {
        append(text, word);
        return;
    }
    append(text, "'");
    while (*word != '\0') {
        word += append_character(text, word);
    }
    append(text, "'");
}

const char *shell_word(struct shell_text *text, const char *word) {
    append_word(text, word);
    return text->is_cut ? "(a long name)" : text->bytes;
}

static bool has_leading_dash(const char *const *words) {
    while (*words && (*words)[0] != '-') {
        words++;
    }
    return *words != NULL;
}

const char *shell_command(struct shell_text *text, const struct cli_args *args, const char *verb,
                          const char *const *operands) {
    append(text, "shoal ");
    append(text, verb);
    if (args->swarm) {
        append(text, " -s ");
        append_word(text, args->swarm);
    } else if (args->dir_given) {
        append(text, " -d ");
        append_word(text, args->dir);
    }
    if (has_leading_dash(operands)) {
        append(text, " --");
    }
    for (; *operands; operands++) {
        append(text, " ");
        append_word(text, *operands);
    }
    if (text->is_cut) {
        (void)snprintf(text->bytes, sizeof(text->bytes), "# too long to show; see: shoal help %.*s",
                       (int)strcspn(verb, " "), verb);
    }
    return text->bytes;
}
