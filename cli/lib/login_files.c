/* The files of logins. Writers hold a lock on the directory, so that an update cannot bring back a removed login. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "node/system/system.h"
#include "node/text/text.h"
#include "crypto/errors.h"
#include "node/system/file_tree.h"
#include "node/system/paths.h"

#define SUFFIX ".credentials"
#define TEMPORARY_SUFFIX ".new"
#define FILE_SIZE_MAX (4 * CREDENTIALS_TEXT_SIZE) /* in UTF-32 */

struct login_path {
    char dir[LOGIN_DIR_SIZE], file[PATH_MAX], temporary[PATH_MAX];
};

/* The XDG Base Directory Specification ignores a relative path. */
bool login_find_dir(char out[LOGIN_DIR_SIZE]) {
    const char *config = secure_getenv("XDG_CONFIG_HOME");
    const char *home = secure_getenv("HOME");
    int size = -1;
    if (config && sys_path_root_size(config) > 0) {
        size = snprintf(out, LOGIN_DIR_SIZE, "%s/shoal", config);
    } else if (home && home[0] != '\0') {
        size = snprintf(out, LOGIN_DIR_SIZE, "%s/.config/shoal", home);
    }
    return size > 0 && size < LOGIN_DIR_SIZE;
}

static int find_path(const char *name, struct login_path *out) {
    if (!access_name_valid(name)) {
        return lib_set_error(
            ERR_INVALID,
            "invalid login name: use 1 to 48 characters from [A-Za-z0-9._@-], starting with a letter or digit");
    }
    if (!login_find_dir(out->dir)) {
        return lib_set_error(ERR_INVALID, "cannot determine the directory of logins; set XDG_CONFIG_HOME or HOME");
    }
    (void)snprintf(out->file, sizeof(out->file), "%s/%s" SUFFIX, out->dir, name);
    (void)snprintf(out->temporary, sizeof(out->temporary), "%s/%s" SUFFIX TEMPORARY_SUFFIX, out->dir, name);
    return 0;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static int read_text(int fd, const char *path, struct text *out) {
    int error = text_read(fd, FILE_SIZE_MAX, TEXT_LINES, out);
    if (error == 0) {
        return 0;
    }
    int status = ERR_IO;
    if (error == ENOMEM) {
        status = ERR_NOMEM;
    } else if (error == EILSEQ || error == EFBIG) {
        status = ERR_INVALID;
    }
    return lib_set_error(status, "cannot read %s: %s", path, text_strerror(out, error));
}

int credentials_read_file(const char *path, bool private, struct lib_target *out) {
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0) {
        return lib_file_failed("open",
                               strstr(path, "key=") ? "the credentials file (its name holds credentials)" : path);
    }

    struct text text;
    int rc = read_text(fd, path, &text);
    if (rc != 0) {
        goto done;
    }
    if (private && fstat(fd, &st) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        rc = lib_set_error(ERR_REFUSED, "%s holds a secret key, but other users can access it; " SYS_PRIVACY_ADVICE,
                           path);
        goto done;
    }
    rc = credentials_parse(text.bytes, path, out);

done:
    text_release(&text);
    close(fd);
    return rc;
}

size_t login_list(char *names, size_t size) {
    char path[LOGIN_DIR_SIZE];
    size_t count = 0;
    names[0] = '\0';
    if (!login_find_dir(path)) {
        return 0;
    }

    DIR *dir = opendir(path);
    if (!dir) {
        return 0;
    }

    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        const char *suffix = strrchr(entry->d_name, '.');
        if (suffix && suffix != entry->d_name && strcmp(suffix, SUFFIX) == 0) {
            size_t used = strlen(names);
            (void)snprintf(names + used, size - used, "%s%.*s", count > 0 ? ", " : "", (int)(suffix - entry->d_name),
                           entry->d_name);
            count++;
        }
    }
    closedir(dir);
    return count;
}

static int no_such_login(const char *name) {
    char names[CLIENT_ERROR_MAX / 2];
    if (login_list(names, sizeof(names)) > 0) {
        return lib_set_error(ERR_INVALID, "there is no login named %s; the logins are: %s", name, names);
    }
    return lib_set_error(ERR_INVALID, "there is no login named %s; create one with 'shoal login TICKET'", name);
}

int login_load(const char *name, struct lib_target *out) {
    struct login_path path;
    TRY(find_path(name, &path));
    if (access(path.file, F_OK) != 0 && errno == ENOENT) {
        return no_such_login(name);
    }
    TRY(credentials_read_file(path.file, true, out));
    memcpy(out->login, name, strlen(name) + 1);
    return 0;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

/* Returns the locked directory, or a negative error. */
static int lock_dir(const struct login_path *path, int flags) {
    int fd = open(path->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return lib_file_failed("open", path->dir);
    }
    while (flock(fd, LOCK_EX | flags) != 0) {
        if (errno != EINTR) {
            int rc = lib_file_failed("lock", path->dir);
            close(fd);
            return rc;
        }
    }
    return fd;
}

/* The explicit unlock matters if another thread has forked meanwhile. */
static void unlock_dir(int fd) {
    (void)flock(fd, LOCK_UN);
    close(fd);
}

static int replace_file(const struct login_path *path, const struct lib_target *target) {
    char *text = malloc(CREDENTIALS_TEXT_SIZE);
    if (!text) {
        return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }

    credentials_format(target, '\n', text);
    const size_t size = strlen(text);
    text[size] = '\n'; /* in place of the terminator */
    const struct sys_file file = {.bytes = text, .size = size + 1, .mode = S_IRUSR | S_IWUSR};
    int rc = 0;
    if (!sys_replace_file(AT_FDCWD, path->temporary, path->file, &file)) {
        rc = lib_file_failed("write to", path->dir);
    }
    explicit_bzero(text, CREDENTIALS_TEXT_SIZE);
    free(text);
    return rc;
}

/* Without a target, only tries whether a file can be written. */
static int create(const char *name, const struct lib_target *target) {
    struct login_path path;
    TRY(find_path(name, &path));
    if (!sys_make_parents(path.file, S_IRWXU)) {
        return lib_file_failed("create the directory", path.dir);
    }
    const int fd = lock_dir(&path, 0);
    if (fd < 0) {
        return fd;
    }

    int rc = 0;
    if (access(path.file, F_OK) == 0) {
        rc = lib_set_error(ERR_EXISTS,
                           "a login named %s exists; choose another name with --as, or run 'shoal logout %s' first",
                           name, name);
    } else if (target) {
        rc = replace_file(&path, target);
    } else {
        const struct sys_file probe = {.bytes = "\n", .size = 1, .mode = S_IRUSR | S_IWUSR};
        if (!sys_create_file(AT_FDCWD, path.temporary, &probe)) {
            rc = lib_file_failed("write to", path.dir);
        }
        (void)unlink(path.temporary);
    }
    unlock_dir(fd);
    return rc;
}

int login_prepare(const char *name) {
    return create(name, NULL);
}

int login_create(const struct lib_target *target) {
    return create(target->login, target);
}

static int replace_if_same_client(const struct login_path *path, const struct lib_target *target) {
    struct lib_target *stored = calloc(1, sizeof(*stored));
    if (!stored) {
        return ERR_NOMEM;
    }
    int rc = credentials_read_file(path->file, true, stored);
    const uint8_t *key = target->credentials.identity.public_key;
    if (rc == 0 && memcmp(stored->credentials.identity.public_key, key, IDENTITY_PUBLIC_SIZE) == 0) {
        rc = replace_file(path, target);
    }
    lib_target_free(stored);
    return rc;
}

/* Does not wait for the lock, because a process that holds it is probably storing the same endpoints. */
int login_update(const struct lib_target *target) {
    struct login_path path;
    TRY(find_path(target->login, &path));
    const int fd = lock_dir(&path, LOCK_NB);
    if (fd < 0) {
        return fd;
    }
    const int rc = replace_if_same_client(&path, target);
    unlock_dir(fd);
    return rc;
}

int shoal_forget_login(const char *name) {
    struct login_path path;
    TRY(find_path(lib_or_empty(name), &path));
    if (access(path.file, F_OK) != 0 && errno == ENOENT) {
        return no_such_login(name);
    }
    const int fd = lock_dir(&path, 0);
    if (fd < 0) {
        return fd;
    }

    int rc = 0;
    if (unlink(path.file) != 0 || fsync(fd) != 0) {
        rc = lib_file_failed("remove", path.file);
    }
    unlock_dir(fd);
    return rc;
}

size_t shoal_login_names(char *names, size_t size) {
    char none[1];
    if (size > 0) {
        return login_list(names, size);
    }
    return login_list(none, sizeof(none));
}

/* A failure is harmless while one stored node remains, and the next process tries again. */
void lib_store_endpoints(struct shoal *s) {
    char error[CLIENT_ERROR_MAX];
    if (s->login[0] == '\0' || s->stored_revision == client_endpoints_revision(s->core)) {
        return;
    }

    s->stored_revision = client_endpoints_revision(s->core);
    struct lib_target *target = calloc(1, sizeof(*target));
    if (target) {
        credentials_of_client(s->core, target);
        memcpy(target->login, s->login, sizeof(target->login));
        /* A failed update must not replace the caller's last error message. */
        (void)snprintf(error, sizeof(error), "%s", shoal_error());
        (void)login_update(target);
        (void)lib_set_error(0, "%s", error);
    }
    lib_target_free(target);
}
