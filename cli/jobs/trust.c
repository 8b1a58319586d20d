/* The trust file, which lists the public keys whose jobs an agent runs. */
#include "cli/jobs/trust.h"

#include <string.h>

#include "cli/term/command.h"
#include "node/text/text.h"
#include "crypto/digest.h"

#define TRUST_FILE_MAX ((size_t)1 << 20)
#define BLANKS " \t"

void trust_print_line(FILE *out, const struct shoal_job_key *key, const char *comment) {
    char hex[HEX_SIZE(sizeof(key->bytes))];
    hex_encode(key->bytes, sizeof(key->bytes), hex);
    fprintf(out, TRUST_LINE_TAG " %s%s%s\n", hex, comment[0] != '\0' ? " " : "", comment);
}

/* Returns NULL, or the problem. */
static const char *add_line(struct trust *t, char *line) {
    char *rest;
    const char *tag = strtok_r(line, BLANKS, &rest);
    if (!tag || tag[0] == '#') {
        return NULL;
    }
    if (t->count == TRUST_KEYS_MAX) {
        return "the file has too many keys; the limit is 256";
    }

    const char *hex = strtok_r(NULL, BLANKS, &rest);
    const bool is_key_line = hex && strcmp(tag, TRUST_LINE_TAG) == 0;
    if (!is_key_line || hex_decode(hex, sizeof(t->keys[0].bytes), t->keys[t->count].bytes) != 0) {
        return "not a public job key; use the line that 'shoal job key' prints";
    }
    t->count++;
    return NULL;
}

bool trust_load(const char *path, bool may_be_empty, struct trust *out) {
    struct text text;
    const char *problem = NULL;
    unsigned number = 0;
    const int error = text_load(path, TRUST_FILE_MAX, &text);
    out->count = 0;
    for (char *rest = text.bytes; rest && !problem; number++) {
        char *line = strsep(&rest, "\n");
        problem = add_line(out, text_trim(line));
    }

    if (error != 0) {
        cli_error("cannot read the trust file %s: %s", path, text_strerror(&text, error));
    } else if (problem) {
        cli_error("trust file %s, line %u: %s", path, number, problem);
    } else if (out->count == 0 && !may_be_empty) {
        cli_error("trust file %s has no key; add the line that 'shoal job key' prints for each submitter", path);
    }
    text_release(&text);
    return error == 0 && !problem && (out->count > 0 || may_be_empty);
}
