#include "cli/tree/secret_file.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_encryption.h"
#include "cli/term/pasted_ticket.h"
#include "crypto/bucket_key.h"
#include "node/text/text.h"
#include "cli/tree/safe_path.h"

#define VARIABLE "SHOAL_CREDENTIALS="
#define SSE_KEY_WORD "shoal-sse-key:"
#define KEY_DIGITS 64
#define FILE_SIZE_MAX 65536
#define HEAD_SIZE 4096 /* the secret is near the start */
#define OPEN_FLAGS (O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)

static char *skip(char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0 ? text + strlen(start) : text;
}

static bool has_key_after(const char *text, const char *mark) {
    const char *key = strstr(text, mark);
    return key && strspn(key + strlen(mark), "0123456789abcdefABCDEF") == KEY_DIGITS;
}

/* Master keys may follow a variable's name, other words or a comment mark. */
static bool line_has_master_key(const char *line) {
    const char *word = strstr(line, SSE_KEY_WORD);
    return word && word < strchrnul(line, '\n') && has_key_after(word + strlen(SSE_KEY_WORD), ":");
}

/* Returns true for an empty line, a comment, or another variable in the environment file of a service. */
static bool is_preamble(char *line) {
    char *name = skip(line, "export ");
    size_t size = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
    return *line == '#' || *line == '\n' || skip(line, "shoal-sse-use:") > line ||
           (size > 0 && name[size] == '=' && skip(name, VARIABLE) == name);
}

/* Only the first line after the preamble counts, so that a document which quotes a secret is still backed up. */
static bool is_secret(char *text) {
    text = text_skip_blanks(text);
    while (is_preamble(text)) {
        if (line_has_master_key(text)) {
            return true;
        }
        text = text_skip_blanks(skip(strchrnul(text, '\n'), "\n"));
    }
    text = skip(skip(text, "export "), VARIABLE);
    text += strspn(text, "\"'");
    if (skip(text, "shoal-credentials-") > text) {
        return has_key_after(text, "key=");
    }
    if (skip(text, "shoal-job-secret") > text || skip(text, "shoal-identity-") > text) {
        return has_key_after(text, " ");
    }
    if (skip(text, SSE_KEY_WORD) > text) {
        return line_has_master_key(text);
    }
    if (skip(text, BUCKET_KEY_PREFIX) > text) {
        return shoal_bucket_key_parse(text, strlen(text), NULL) == 0;
    }
    struct ticket ticket = {0};
    bool is_ticket = (skip(text, "shoal2") > text || skip(text, "shoal3") > text) &&
                     pasted_ticket_parse(text, &ticket) == PASTED_TICKET_OK;
    ticket_release(&ticket);
    return is_ticket;
}

/* A file that cannot be read cannot be stored either. Closes `fd`. */
static bool holds_secret(int fd) {
    char head[HEAD_SIZE];
    struct text text = {0};
    if (fd < 0) {
        return false;
    }
    ssize_t size = read(fd, head, sizeof(head));
    bool found = size > 0 && text_decode(head, (size_t)size, TEXT_LINES, &text) == 0 && is_secret(text.bytes);
    explicit_bzero(head, sizeof(head));
    text_release(&text);
    close(fd);
    return found;
}

static bool size_fits(uint64_t size) {
    return size > KEY_DIGITS && size <= FILE_SIZE_MAX;
}

bool secret_file_at(int root, const char *path, uint64_t size) {
    return size_fits(size) && holds_secret(safe_open(root, path, OPEN_FLAGS));
}

bool secret_file_named(const char *path, uint64_t size) {
    return size_fits(size) && holds_secret(open(path, OPEN_FLAGS));
}
