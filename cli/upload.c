#include "cli/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"

#define PAUSE_MS 60000 /* without a byte to read */

int upload_open(struct upload *u) {
    struct client_message *m = &u->request;
    struct stat *st = &u->opened;
    u->fd = u->command.argv             ? piped_start(&u->command)
            : strcmp(u->path, "-") == 0 ? STDIN_FILENO
                                        : open(u->path, O_RDONLY | O_CLOEXEC);
    if (u->fd < 0 || fstat(u->fd, st) != 0) {
        cli_error("%s: %s", u->path, strerror(errno));
        return CLI_FAILED;
    }
    m->u.put.size = CLIENT_SIZE_UNKNOWN;
    if (S_ISREG(st->st_mode)) {
        off_t at = lseek(u->fd, 0, SEEK_CUR);
        CHECK(at >= 0);
        m->u.put.size = st->st_size > at ? (uint64_t)(st->st_size - at) : 0;
        m->u.put.attributes.mode = st->st_mode;
        m->u.put.attributes.changed_ns = (uint64_t)st->st_mtim.tv_sec * 1000000000 + (uint64_t)st->st_mtim.tv_nsec;
    }
    return CLI_DONE;
}

void upload_close(struct upload *u) {
    if (u->fd > STDIN_FILENO) {
        close(u->fd);
    }
    u->fd = -1;
    piped_stop(&u->command);
}

/* A full block, or what there is when nothing more comes for a while: the node waits no longer than ten minutes for a
 * sign of life. */
static int read_block(struct upload *u, size_t *ret_size, bool *ret_end) {
    size_t size = 0;
    struct pollfd input = {.fd = u->fd, .events = POLLIN};
    *ret_end = false;
    while (size < LOCAL_BLOCK && !*ret_end) {
        int ready = S_ISREG(u->opened.st_mode) ? 1 : poll(&input, 1, PAUSE_MS);
        if (ready == 0) {
            break;
        }
        if (ready < 0) {
            continue; /* interrupted: nothing else can be wrong with one descriptor */
        }
        ssize_t got = read(u->fd, u->block + size, LOCAL_BLOCK - size);
        if (got < 0 && errno != EINTR) {
            return ERR_IO;
        }
        size += got > 0 ? (size_t)got : 0;
        *ret_end = got == 0;
    }
    *ret_size = size;
    return 0;
}

static bool same_time(const struct timespec *a, const struct timespec *b) {
    return a->tv_sec == b->tv_sec && a->tv_nsec == b->tv_nsec;
}

/* A file that is written or rotated while it is read would be stored as it never was. A writer can restore its mtime,
 * but not its ctime; that also changes with the mode and the number of links, which is harmless. */
static bool has_changed(const struct upload *u) {
    const struct stat *was = &u->opened;
    struct stat st;
    if (!S_ISREG(was->st_mode) || fstat(u->fd, &st) != 0) {
        return false;
    }
    bool explained = st.st_nlink != was->st_nlink || st.st_mode != was->st_mode;
    return st.st_size != was->st_size || !same_time(&st.st_mtim, &was->st_mtim) ||
           (!explained && !same_time(&st.st_ctim, &was->st_ctim));
}

/* 0, LOCAL_ANSWERED or an error of the connection; *ret_exit is set when the file could not be read. */
static int send_file(struct upload *u, int *ret_exit) {
    bool end = false;
    while (!end) {
        size_t size = 0;
        int rc = read_block(u, &size, &end) != 0 ? errno : 0;
        if (rc || (end && has_changed(u))) {
            progress_clear(u->progress);
            cli_error("%s: %s", u->path,
                      rc ? strerror(rc) : "it was changed while it was read: nothing is stored; try again");
            *ret_exit = CLI_FAILED;
            return 0;
        }
        if (end && u->command.argv) {
            progress_clear(u->progress);
        }
        if (end && u->command.argv && piped_end(&u->command) != 0) {
            *ret_exit = CLI_FAILED;
            return 0;
        }
        struct client_message m = {.kind = CLIENT_DATA, .u.data = {.bytes = u->block, .size = size}};
        if (end && size > 0) {
            local_queue(u->local, &m);
        }
        int status = end ? 0 : local_send(u->local, &m);
        if (status != 0) {
            return status;
        }
        progress_add(u->progress, size);
    }
    return local_send(u->local, &(const struct client_message){.kind = CLIENT_END});
}

int upload_run(struct upload *u) {
    struct client_message answer;
    int exit_code = CLI_DONE;
    int rc = 0;
    if (S_ISREG(u->opened.st_mode)) {
        local_queue(u->local, &u->request); /* the first block follows at once */
    } else {
        rc = local_send(u->local, &u->request);
    }
    if (rc == 0) {
        rc = send_file(u, &exit_code);
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (rc >= 0) {
        bool early = rc == LOCAL_ANSWERED;
        rc = local_expect(u->local, CLIENT_RESULT, &answer, NULL);
        if (rc == 0 && early) {
            rc = local_broken(u->local); /* it cannot have stored what it was not given */
        }
    }
    if (rc != 0) {
        progress_clear(u->progress);
        return local_complain(u->local, rc);
    }
    memcpy(u->version, answer.u.result.version, sizeof(u->version));
    u->size = answer.u.result.size;
    u->before = answer.u.result.before;
    return CLI_DONE;
}
