/* shoal sse-key: manages the file with the master keys of SSE-S3. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/gateways/s3/objects/rewrap.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "cli/tree/disk/safe_path.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/system.h"
#include "node/text/master_key_file.h"
#include "node/text/text.h"

#define LINE_SIZE (sizeof(S3_KEY_WORD ":\n") + S3_MASTER_NAME_MAX + S3_KEY_DIGITS_SIZE)

struct sse_key_command {
    const char *path, *name;
    struct s3_master_keys keys;
};

static int report(const struct sse_key_command *c, const char *cause) {
    cli_error("%s: %s", c->path, cause);
    return CLI_FAILED;
}

/* ---- changing the file ------------------------------------------------------------------------------------------ */

static int sync_directory_of(const char *path) {
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path);
    const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    int error = 0;
    if (fsync(fd) != 0) {
        error = errno;
    }
    sys_close(fd);
    return error;
}

static size_t byte_order_mark_size(int fd) {
    static const uint8_t utf8[] = {0xef, 0xbb, 0xbf};
    uint8_t start[sizeof(utf8)];
    if (pread(fd, start, sizeof(start), 0) != sizeof(start)) {
        return 0;
    }
    if (memcmp(start, utf8, sizeof(utf8)) != 0) {
        return 0;
    }
    return sizeof(utf8);
}

/* Returns 0 or an errno. A failed write is truncated to `old_size`. */
static int append_durably(struct sse_key_command *c, int fd, off_t old_size, const char *text, size_t size) {
    const int error = file_write(fd, (const uint8_t *)text, size, false);
    if (error != 0) {
        if (ftruncate(fd, old_size) != 0) {
            (void)report(c, "its last line is incomplete; remove that line");
        }
        return error;
    }
    if (fsync(fd) != 0) {
        return errno;
    }
    return sync_directory_of(c->path);
}

/* Appends only a line that leaves the file valid. */
static int append_checked(struct sse_key_command *c, int fd, const struct text *old, const char *line) {
    const size_t size_max = old->size + 1 + LINE_SIZE;
    const size_t mark_size = byte_order_mark_size(fd);
    const off_t old_size = lseek(fd, 0, SEEK_END);
    char cause[S3_KEYS_ERROR_SIZE];
    char *all = malloc(size_max);
    CHECK(all);
    const bool lacks_newline = old->size > 0 && old->bytes[old->size - 1] != '\n';
    const size_t size = (size_t)snprintf(all, size_max, "%s%s%s", old->bytes, lacks_newline ? "\n" : "", line);
    int exit_code = CLI_DONE;
    if (old_size != (off_t)(mark_size + old->size) || mark_size + size > S3_KEY_FILE_MAX) {
        exit_code = report(c, "only a UTF-8 file below 64 KiB can be changed");
    } else if (!master_keys_parse(all, &c->keys, cause)) {
        cli_error("%s is unchanged, because it would be invalid: %s", c->path, cause);
        exit_code = CLI_FAILED;
    } else if (s3_master_name_is_shared(&c->keys, c->name)) {
        cli_error("%s is unchanged, because '%s' would name several keys; add a key with a new name", c->path, c->name);
        exit_code = CLI_FAILED;
    } else {
        const int error = append_durably(c, fd, old_size, all + old->size, size - old->size);
        if (error != 0) {
            exit_code = report(c, strerror(error));
        }
    }
    explicit_bzero(all, size_max);
    free(all);
    return exit_code;
}

static int append_line(struct sse_key_command *c, const char *line, int flags) {
    struct text old = {0};
    const int fd = open(c->path, O_RDWR | O_APPEND | O_CLOEXEC | flags, 0600);
    int error;
    if (fd < 0 || flock(fd, LOCK_EX) != 0) {
        error = errno;
    } else {
        error = text_read(fd, S3_KEY_FILE_MAX, TEXT_EXACT, &old);
    }

    int exit_code;
    if (error) {
        exit_code = report(c, text_strerror(&old, error));
    } else {
        exit_code = append_checked(c, fd, &old, line);
    }
    text_release(&old);
    sys_close(fd);
    if (exit_code == CLI_DONE) {
        printf("keys: %zu, current: %s\n", c->keys.count, c->keys.at[c->keys.current].name);
    }
    return exit_code;
}

static int add_key(struct sse_key_command *c) {
    char digits[S3_KEY_DIGITS_SIZE], line[LINE_SIZE];
    int exit_code = CLI_DONE;
    s3_master_key_generate(digits);
    (void)snprintf(line, sizeof(line), S3_KEY_WORD "%s:%s\n", c->name, digits);
    if (strcmp(c->path, "-") == 0) {
        fputs(line, stdout);
    } else {
        exit_code = append_line(c, line, O_CREAT);
        if (exit_code == CLI_DONE) {
            printf("Keep a copy of %s outside the swarm: objects cannot be read without their key.\n", c->path);
        }
    }
    explicit_bzero(digits, sizeof(digits));
    explicit_bzero(line, sizeof(line));
    return exit_code;
}

static int use_key(struct sse_key_command *c) {
    char line[LINE_SIZE];
    (void)snprintf(line, sizeof(line), S3_USE_WORD "%s\n", c->name);
    return append_line(c, line, 0);
}

/* ---- changing the objects --------------------------------------------------------------------------------------- */

static int rewrap(const struct cli_args *args, struct sse_key_command *c) {
    struct s3_rewrap pass = {.keys = &c->keys};
    char cause[S3_KEYS_ERROR_SIZE];
    if (master_keys_read(c->path, &c->keys, cause) != 0) {
        return report(c, cause);
    }
    /* Afterwards, the name would not show which of its keys can be deleted. */
    if (s3_master_name_is_shared(&c->keys, c->keys.at[c->keys.current].name)) {
        return report(c, "several keys have the current key's name; first 'add' and 'use' a key with a new name");
    }
    TRY(cli_connect(args, NULL, -1, &pass.shoal));
    const int exit_code = s3_rewrap_all(&pass);
    shoal_close(pass.shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    printf("%" PRIu64 " rewrapped with %s, %" PRIu64 " had that key, %" PRIu64 " keep another\n", pass.rewrapped,
           c->keys.at[c->keys.current].name, pass.current, pass.left);
    if (pass.rewrapped > 0) {
        cli_note("a file that was moved meanwhile may keep its old key; before you delete that key, repeat this "
                 "command until it reports 0 rewrapped");
    }
    if (pass.exit_code == CLI_DONE && pass.left > 0) {
        return CLI_FAILED;
    }
    return pass.exit_code;
}

static int sse_key_run(struct cli_args *args) {
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }
    const char *verb = args->operand_count > 0 ? args->operands[0] : "";
    const bool adds = strcmp(verb, "add") == 0;
    const bool rewraps = strcmp(verb, "rewrap") == 0;
    if (!adds && !rewraps && strcmp(verb, "use") != 0) {
        return cli_refuse(args, "sse-key: expected add, use or rewrap");
    }

    const int operands = rewraps ? 2 : 3;
    if (cli_need_operands(args, operands, operands, rewraps ? "FILE" : "FILE NAME") == CLI_STOP) {
        return args->exit;
    }
    struct sse_key_command c = {.path = args->operands[1], .name = rewraps ? NULL : args->operands[2]};
    if (!rewraps && !s3_master_name_is_valid(c.name)) {
        return cli_refuse(args, "sse-key: a name has 1 to %d letters, digits, '.', '-' and '_'", S3_MASTER_NAME_MAX);
    }

    int exit_code;
    if (rewraps) {
        exit_code = rewrap(args, &c);
    } else if (adds) {
        exit_code = add_key(&c);
    } else {
        exit_code = use_key(&c);
    }
    explicit_bzero(&c.keys, sizeof(c.keys));
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

const struct cli_command command_sse_key = {
    .name = "sse-key",
    .summary = "manage the master keys for server-side encryption",
    .synopsis = "  shoal sse-key add FILE|- NAME\n"
                "  shoal sse-key use FILE NAME\n"
                "  shoal sse-key [-d DIR] rewrap FILE\n",
    .description = "FILE holds the master keys of SSE-S3, for 'shoal s3 --sse-keys-file'. All gateways need the same\n"
                   "file. An object whose master key is lost cannot be read. Other commands encrypt and decrypt if\n"
                   "$" S3_KEYS_FILE_VARIABLE " names the file.\n\n"
                   "'add' appends a random key to FILE, which it creates if necessary, or prints the key for -. The\n"
                   "first key is the current one, which protects new objects. 'use' makes another key current; run it\n"
                   "when all gateways have that key. Gateways read the file at their start, and on SIGHUP.\n\n"
                   "'rewrap' changes all stored objects and their old versions to the current key, without reading\n"
                   "their content. It names those that keep another key, and then exits with status 1. It can be\n"
                   "interrupted and repeated. Backups and snapshots still need the old keys.\n\n"
                   "Never replace FILE with a copy that differs: append the copy's keys, even if names repeat.\n",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .run = sse_key_run,
};
