#include "cli/jobs/trust.h"

#include <errno.h>
#include <string.h>

#include "cli/term/command.h"
#include "crypto/digest.h"
#include "node/base/utf8_bom.h"

#define TRUST_LINE_SIZE 1024
#define BLANKS " \t\r\n"

void trust_print_line(FILE *out, const struct shoal_job_key *key, const char *comment) {
    char hex[HEX_SIZE(sizeof(key->bytes))];
    hex_encode(key->bytes, sizeof(key->bytes), hex);
    fprintf(out, TRUST_LINE_TAG " %s%s%s\n", hex, comment[0] != '\0' ? " " : "", comment);
}

/* Returns NULL, or the problem. Any line may have a byte order mark, because trust files are joined from several. */
static const char *add_line(struct trust *t, char *line) {
    char *rest;
    line += utf8_bom_size(line, strlen(line));
    const char *tag = strtok_r(line, BLANKS, &rest), *hex = tag ? strtok_r(NULL, BLANKS, &rest) : NULL;
    if (!tag || tag[0] == '#') {
        return NULL;
    }
    if (t->count == TRUST_KEYS_MAX) {
        return "the file has too many keys; the limit is 256";
    }
    if (!hex || strcmp(tag, TRUST_LINE_TAG) != 0 ||
        hex_decode(hex, sizeof(t->keys[0].bytes), t->keys[t->count].bytes) != 0) {
        return "not a public job key; use the line that 'shoal job key' prints";
    }
    t->count++;
    return NULL;
}

bool trust_load(const char *path, struct trust *out) {
    char line[TRUST_LINE_SIZE];
    const char *problem = NULL;
    unsigned number = 0;
    FILE *f = fopen(path, "re");
    out->count = 0;
    while (f && !problem && fgets(line, sizeof(line), f)) {
        number++;
        problem = strlen(line) == sizeof(line) - 1 ? "the line is too long" : add_line(out, line);
    }
    const bool readable = f && !ferror(f);
    if (!readable) {
        cli_error("cannot read the trust file %s: %s", path, strerror(errno));
    } else if (problem) {
        cli_error("trust file %s, line %u: %s", path, number, problem);
    } else if (out->count == 0) {
        cli_error("trust file %s has no key; add the line that 'shoal job key' prints for each submitter", path);
    }
    if (f) {
        (void)fclose(f);
    }
    return readable && !problem && out->count > 0;
}
