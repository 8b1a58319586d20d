/* Finds what editors, shells and chat programs add to a secret. */
#include "node/text/secret_text.h"

#include <stdbool.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/prefix.h"

#define CONTROL_BLANKS "\t\f\v\x1a"
#define BLANKS " " CONTROL_BLANKS

/* Both return the size of such a character at the start of the text, or 0. */
static size_t invisible_size(const char *text) {
    /* The order of UTF-8 is that of the code points. */
    static const struct {
        char first[4], last[4];
    } ranges[] = {{"\u00a0", "\u00a0"},  /* no-break space */
                  {"\u00ad", "\u00ad"},  /* soft hyphen */
                  {"\u2000", "\u200f"},  /* spaces, joiners and marks of direction */
                  {"\u2028", "\u202f"},  /* separators, embeddings and the narrow space */
                  {"\u205f", "\u206f"},  /* word joiner and isolates */
                  {"\u3000", "\u3000"},  /* ideographic space */
                  {"\ufeff", "\ufeff"}}; /* byte order mark */
    for (size_t i = 0; i < COUNT_OF(ranges); i++) {
        const size_t size = strlen(ranges[i].first);
        const bool is_whole = strnlen(text, size) == size;
        if (is_whole && memcmp(text, ranges[i].first, size) >= 0 && memcmp(text, ranges[i].last, size) <= 0) {
            return size;
        }
    }
    return 0;
}

static size_t quote_size(const char *text) {
    static const char quotes[][4] = {"\"", "'", "`", "\u2018", "\u2019", "\u201c", "\u201d", "\u201e"};
    for (size_t i = 0; i < COUNT_OF(quotes); i++) {
        if (starts_with(text, quotes[i])) {
            return strlen(quotes[i]);
        }
    }
    return 0;
}

void secret_text_clean(char *text) {
    for (char *at = text; *at != '\0'; at++) {
        memset(at, ' ', strspn(at, CONTROL_BLANKS));
        memset(at, ' ', invisible_size(at));
        memset(at, ' ', quote_size(at));
    }
}

static bool is_quoted(const char *text) {
    const size_t opening = quote_size(text);
    for (const char *at = text + opening; opening > 0 && *at != '\0'; at++) {
        const bool closes = opening == 1 ? *at == *text : quote_size(at) == opening;
        if (closes && at[opening] == '\0') {
            return true;
        }
    }
    return false;
}

static bool has_invisible(const char *text) {
    while (*text != '\0' && invisible_size(text) == 0) {
        text++;
    }
    return *text != '\0';
}

/* A secret in base64 may end with '=', so only the name of a variable for a key or a token counts. */
static bool is_assignment(const char *text) {
    return strstr(text, "_KEY=") || strstr(text, "_TOKEN=");
}

const char *secret_text_accident(const char *secret) {
    const size_t size = strlen(secret);
    if (size == 0) {
        return NULL;
    }
    if (strchr(BLANKS, secret[size - 1])) {
        return "it ends with a space or a tab; remove that trailing blank";
    }
    if (strchr(BLANKS, secret[0])) {
        return "it begins with a space or a tab; remove that leading blank";
    }
    if (has_invisible(secret)) {
        return "it contains an invisible character, such as a no-break or zero-width space; retype it";
    }
    if (is_assignment(secret)) {
        return "it includes the name of a variable; give only the value";
    }
    if (is_quoted(secret)) {
        return "it is in quotes, which would be part of it; remove them";
    }
    if (strstr(secret, " #")) {
        return "it is followed by a comment, which would be part of it; remove the comment";
    }
    return NULL;
}
