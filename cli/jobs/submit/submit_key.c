/* The file of the secret key with which a submitter signs jobs. */
#include "cli/jobs/submit/submit_key.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "node/system/system.h"
#include "node/text/secret_text.h"
#include "node/text/text.h"
#include "crypto/digest.h"

#define TAG "shoal-job-secret"
#define TEXT_SIZE 256
#define FILE_SIZE_MAX 65536

static bool format_path(const char *path, char out[PATH_MAX]) {
    const char *given;
    if (path) {
        given = path;
    } else {
        given = getenv("SHOAL_JOB_KEY");
    }

    const char *config = getenv("XDG_CONFIG_HOME");
    const char *home = getenv("HOME");
    int size;
    if (given && given[0] != '\0') {
        size = snprintf(out, PATH_MAX, "%s", given);
    } else if (config && config[0] == '/') {
        size = snprintf(out, PATH_MAX, "%s/shoal/job.key", config);
    } else if (home && home[0] != '\0') {
        size = snprintf(out, PATH_MAX, "%s/.config/shoal/job.key", home);
    } else {
        size = -1;
    }
    return size >= 0 && size < PATH_MAX;
}

bool submit_key_has_default(void) {
    char file[PATH_MAX];
    return format_path(NULL, file) && access(file, R_OK) == 0;
}

static bool find_file(const char *path, char out[PATH_MAX]) {
    if (!format_path(path, out)) {
        cli_error("cannot determine the file of the job key; use --key FILE or set SHOAL_JOB_KEY");
        return false;
    }
    return true;
}

static bool parse_key(char *text, struct shoal_job_secret *out) {
    char hex[TEXT_SIZE] = "";
    bool valid = false;

    secret_text_clean(text);
    if (sscanf(text, " " TAG " %255s", hex) == 1) {
        valid = hex_decode(hex, sizeof(out->bytes), out->bytes) == 0;
    }
    explicit_bzero(hex, sizeof(hex));
    return valid;
}

static bool read_key(int fd, const char *file, struct shoal_job_secret *out) {
    struct text text;
    struct stat st;
    bool valid = false;
    const int error = text_read(fd, FILE_SIZE_MAX, TEXT_LINES, &text);

    if (error != 0 || fstat(fd, &st) != 0) {
        cli_error("cannot read the job key %s: %s", file, text_strerror(&text, error ? error : errno));
    } else if (!parse_key(text.bytes, out)) {
        cli_error("%s is not a job key; give the file that 'shoal job key' has created", file);
    } else if (S_ISREG(st.st_mode) && (st.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        cli_error("%s holds a secret key, but other users can access it; run 'chmod 600' on it", file);
    } else {
        valid = true;
    }
    text_release(&text);
    return valid;
}

bool submit_key_load(const char *path, struct shoal_job_secret *out) {
    char file[PATH_MAX];
    if (!find_file(path, file)) {
        return false;
    }
    const int fd = open(file, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0) {
        cli_error("cannot open the job key %s: %s%s", file, strerror(errno),
                  errno == ENOENT ? "; create it with 'shoal job key'" : "");
        return false;
    }
    const bool valid = read_key(fd, file, out);
    close(fd);
    return valid;
}

/* link() shows only a complete file, and never replaces the key of a concurrent command. Returns 0 or an errno. */
static int write_key(const char *file, const struct shoal_job_secret *secret) {
    char temporary[PATH_MAX + 8], hex[HEX_SIZE(sizeof(secret->bytes))];
    (void)snprintf(temporary, sizeof(temporary), "%s.XXXXXX", file);
    hex_encode(secret->bytes, sizeof(secret->bytes), hex);
    int fd = -1;
    if (sys_make_parents(file, 0700)) {
        fd = mkostemp(temporary, O_CLOEXEC);
    }

    bool written = false;
    int error;
    if (fd < 0) {
        goto done;
    }
    if (dprintf(fd, TAG " %s\n", hex) <= 0) {
        goto done;
    }
    if (fsync(fd) != 0) {
        goto done;
    }
    if (link(temporary, file) != 0) {
        goto done;
    }
    written = sys_sync_parent(AT_FDCWD, file);

done:
    error = written ? 0 : errno;
    explicit_bzero(hex, sizeof(hex));
    if (fd >= 0) {
        close(fd);
        (void)unlink(temporary);
    }
    return error;
}

bool submit_key_create(const char *path, char ret_path[PATH_MAX], bool *ret_created) {
    struct shoal_job_secret secret;
    if (!find_file(path, ret_path)) {
        return false;
    }

    int error;
    if (access(ret_path, F_OK) == 0) {
        error = EEXIST;
    } else if (shoal_job_secret_new(&secret) != 0) {
        error = EIO;
    } else {
        error = write_key(ret_path, &secret);
    }

    explicit_bzero(&secret, sizeof(secret));
    if (error != 0 && error != EEXIST) {
        cli_error("cannot create the job key %s: %s", ret_path, strerror(error));
        return false;
    }
    *ret_created = error == 0;
    return true;
}
