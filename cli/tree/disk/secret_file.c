/* Recognises the files that hold Shoal's own secrets, so that a transfer leaves them out. */
#include "cli/tree/disk/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/disk/safe_path.h"
#include "crypto/bucket_key.h"
#include "crypto/prefix.h"
#include "node/text/pasted_ticket.h"
#include "node/text/text.h"

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define SSE_KEY_WORD "shoal-sse-key:"
#define KEY_DIGITS 64
#define S3_SECRET_MIN 8
#define FILE_SIZE_MAX 65536
#define HEAD_SIZE 4096 /* decides for most files */
#define OPEN_FLAGS (O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)

static char *skip(char *text, const char *start) {
    return starts_with(text, start) ? text + strlen(start) : text;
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

/* Returns the value in a line of an environment file, or NULL if the line is no assignment. */
static char *value_of(char *line, char **ret_name) {
    *ret_name = text_skip_blanks(skip(line, "export "));
    const size_t size = strspn(*ret_name, NAME_CHARACTERS);
    char *sign = text_skip_blanks(*ret_name + size);
    if (size == 0 || *sign != '=') {
        return NULL;
    }
    char *value = text_skip_blanks(sign + 1);
    return value + strspn(value, "\"'");
}

static bool is_variable(char *name, const char *wanted) {
    return skip(name, wanted) == name + strspn(name, NAME_CHARACTERS);
}

static bool has_recovery_key(const char *text) {
    uint8_t secret[BUCKET_SECRET_SIZE];
    const bool is_found = bucket_key_parse_recovery(text, strlen(text), secret);
    explicit_bzero(secret, sizeof(secret));
    return is_found;
}

static bool begins_with_secret(char *text) {
    text += strspn(text, "\"'");
    if (starts_with(text, "shoal-credentials-")) {
        return has_key_after(text, "key=");
    }
    if (starts_with(text, "shoal-job-secret") || starts_with(text, "shoal-identity-")) {
        return has_key_after(text, " ");
    }
    if (starts_with(text, SSE_KEY_WORD)) {
        return line_has_master_key(text);
    }
    if (starts_with(text, BUCKET_KEY_PREFIX)) {
        return has_recovery_key(text);
    }
    if (!starts_with(text, "shoal2") && !starts_with(text, "shoal3")) {
        return false;
    }

    struct ticket ticket = {0};
    const bool is_ticket = pasted_ticket_parse(text, &ticket) == PASTED_TICKET_OK;
    ticket_release(&ticket);
    return is_ticket;
}

/* A template has a reference such as $KEY or <key> in place of the value. */
static bool assigns_secret(char *line) {
    char *name;
    char *value = value_of(text_skip_blanks(skip(line, "#")), &name);
    if (!value) {
        return false;
    }
    if (is_variable(name, "SHOAL_SWARM_SECRET")) {
        return has_key_after(value, "");
    }
    if (is_variable(name, "SHOAL_KEYS")) { /* A quoted list may begin with an empty line or a comment. */
        const bool opens_quote = strchr("\"'", value[-1]) && value[-2] != value[-1];
        return !strchr(opens_quote ? "$<{`" : "$<{`# \n", *value);
    }
    if (is_variable(name, "SHOAL_SECRET_KEY")) {
        return strcspn(value, "\n") >= S3_SECRET_MIN && !strchr("$<{#`", *value);
    }
    return begins_with_secret(value);
}

static bool is_comment(const char *line) {
    return *line == '#' || *line == '\n' || starts_with(line, "shoal-sse-use:");
}

enum secret_search { SECRET_ABSENT, SECRET_FOUND, SECRET_MAY_FOLLOW };

/* Every line of an environment file counts. In other files only the first one after the comments does, so that a
 * document which quotes a secret is still backed up. */
static enum secret_search search_text(char *text) {
    bool is_environment = false;
    for (char *line = text, *name; *line != '\0'; line = skip(strchrnul(line, '\n'), "\n")) {
        line = text_skip_blanks(line);
        if (begins_with_secret(line)) {
            return SECRET_FOUND;
        }
        if (!is_environment) {
            is_environment = value_of(line, &name) != NULL;
        }
        if (!is_environment && !is_comment(line)) {
            return SECRET_ABSENT;
        }
        if (assigns_secret(line) || line_has_master_key(line)) {
            return SECRET_FOUND;
        }
    }
    return SECRET_MAY_FOLLOW;
}

/* Secrets are ASCII, so they remain if UTF-16 loses its zeros and its mark. A run of zeros shows a binary file. */
static size_t drop_wide_bytes(char *head, size_t size) {
    static const char zeros[sizeof(uint32_t)] = {0};
    if (memmem(head, size, zeros, sizeof(zeros))) {
        return 0;
    }
    size_t kept = 0;
    for (size_t i = 0; i < size; i++) {
        if (head[i] != '\0' && head[i] != '\xfe' && head[i] != '\xff') {
            head[kept++] = head[i];
        }
    }
    return kept;
}

/* A file that Shoal would refuse for its encoding may still hold a secret. */
static enum secret_search search_head(int fd, size_t size_max) {
    char head[FILE_SIZE_MAX];
    struct text text;
    const ssize_t size = pread(fd, head, size_max, 0);
    if (size <= 0) {
        return SECRET_ABSENT;
    }

    int error = text_decode(head, (size_t)size, TEXT_RAW_LINES, &text);
    if (error == EILSEQ) {
        error = text_decode(head, drop_wide_bytes(head, (size_t)size), TEXT_RAW_LINES, &text);
    }
    enum secret_search result = error == ENOMEM ? SECRET_FOUND : SECRET_ABSENT; /* It may hold one. */
    if (error == 0 && text.size > 0) {
        result = search_text(text.bytes);
    }
    explicit_bzero(head, (size_t)size);
    text_release(&text);
    return result;
}

/* A file that cannot be read cannot be stored either. Closes `fd`. */
static bool holds_secret(int fd) {
    if (fd < 0) {
        return false;
    }
    enum secret_search result = search_head(fd, HEAD_SIZE);
    if (result == SECRET_MAY_FOLLOW) {
        result = search_head(fd, FILE_SIZE_MAX);
    }
    close(fd);
    return result == SECRET_FOUND;
}

static bool size_fits(uint64_t size) {
    return size >= strlen("SHOAL_SECRET_KEY=") + S3_SECRET_MIN && size <= FILE_SIZE_MAX;
}

bool secret_file_at(int root, const char *path, uint64_t size) {
    if (!size_fits(size)) {
        return false;
    }
    const int fd = safe_open(root, path, OPEN_FLAGS);
    return holds_secret(fd);
}

bool secret_file_named(const char *path, uint64_t size) {
    if (!size_fits(size)) {
        return false;
    }
    const int fd = open(path, OPEN_FLAGS);
    return holds_secret(fd);
}
