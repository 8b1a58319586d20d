/* Quotes words for a shell. Invisible characters need the form $'...' of POSIX.1-2024. */
#include "cli/term/shell_text.h"

#include <ctype.h>
#include <string.h>

#include "node/base/utf8.h"
#include "cli/term/format.h"
#include "cli/term/operands.h"
#include "crypto/minmax.h"
#include "node/system/console.h"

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
    const char *plain = sys_has_powershell() ? "+-./:_" : "+,-./:@_";
    for (const char *at = word; *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && !strchr(plain, *at)) {
            return true;
        }
    }
    return word[0] == '\0';
}

/* PowerShell doubles a quote, also a typographic one. It has no escapes inside single quotes. */
static size_t append_for_powershell(struct shell_text *text, const char *character, size_t size) {
    static const char quotes[] = "'\u2018\u2019\u201a\u201b";
    if (memmem(quotes, sizeof(quotes), character, size)) {
        append_bytes(text, character, size);
    }
    append_bytes(text, character, size);
    return size;
}

/* Appends the first character inside single quotes, and returns the number of bytes that it has used. */
static size_t append_character(struct shell_text *text, const char *at) {
    char escape[sizeof("'$'\\377''")];
    const size_t size = utf8_size(at, strlen(at));
    const bool is_invisible = size == 0 || iscntrl((unsigned char)*at) || format_hidden(at, size) > 0;
    if (sys_has_powershell()) {
        text->is_cut |= is_invisible;
        return append_for_powershell(text, at, MAX(size, 1));
    }
    if (is_invisible) {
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

static void begin_command(struct shell_text *text, const struct cli_args *args, const char *verb) {
    append(text, "shoal ");
    append_bytes(text, verb, strcspn(verb, " "));
    if (args->swarm) {
        append(text, " -s ");
        append_word(text, args->swarm);
    } else if (args->dir_given) {
        append(text, " -d ");
        append_word(text, args->dir);
    }
}

static const char *end_command(struct shell_text *text, const char *verb, const char *const *operands) {
    const size_t name_size = strcspn(verb, " ");
    bool has_dashes = false;
    append(text, verb + name_size);
    for (; *operands; operands++) {
        if (!has_dashes && (*operands)[0] == '-' && (*operands)[1] != '\0') {
            append(text, " --");
            has_dashes = true;
        }
        append(text, " ");
        append_word(text, *operands);
    }
    if (text->is_cut) {
        (void)snprintf(text->bytes, sizeof(text->bytes), "# too long to show; see: shoal help %.*s", (int)name_size,
                       verb);
    }
    return text->bytes;
}

const char *shell_command(struct shell_text *text, const struct cli_args *args, const char *verb,
                          const char *const *operands) {
    begin_command(text, args, verb);
    return end_command(text, verb, operands);
}

struct repeated_options {
    struct shell_text *text;
    bool is_for_get;
};

/* An option that the new command refuses is repeated too: without it, that command might change more than was meant. */
static void repeat_option(void *ctx, const char *name, const char *value) {
    const struct repeated_options *repeated = ctx;
    if (strcmp(name, "recursive") == 0 || strcmp(name, "download") == 0) {
        return;
    }
    if (repeated->is_for_get && strcmp(name, "if-absent") == 0) {
        name = "no-clobber";
    }
    append(repeated->text, " --");
    append(repeated->text, name);
    if (value) {
        append(repeated->text, " ");
        append_word(repeated->text, value);
    }
}

const char *shell_retry(struct shell_text *text, const struct cli_args *args, const char *verb,
                        const char *const *operands) {
    struct repeated_options repeated = {.text = text, .is_for_get = strncmp(verb, "get", strlen("get")) == 0};
    begin_command(text, args, verb);
    cli_visit_options(args, repeat_option, &repeated);
    return end_command(text, verb, operands);
}
