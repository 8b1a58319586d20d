#include "cli/tree/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/metadata_io.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define PAUSE_MS 60000                 /* without a byte to read */
#define GENERATED_FILE_MAX (64u << 20) /* bytes of a file in a tree that reports no size, as in /proc */
#define CHECKSUM_PRIME 0x9e3779b97f4a7c15u

struct upload_reader {
    uint64_t limit, total; /* bytes */
    uint64_t checksum;     /* of the blocks so far */
    bool at_end;
};

int upload_open(struct upload *u, const struct metadata_policy *policy) {
    struct stat *st = &u->opened;
    u->fd = u->command.argv             ? piped_start(&u->command)
            : strcmp(u->path, "-") == 0 ? STDIN_FILENO
                                        : open(u->path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (u->fd < 0 || fstat(u->fd, st) != 0 || (S_ISREG(st->st_mode) && (u->start = lseek(u->fd, 0, SEEK_CUR)) < 0)) {
        cli_error("%s: %s", u->path, strerror(errno));
        return CLI_FAILED;
    }
    u->request.u.put.size = CLIENT_SIZE_UNKNOWN;
    if (S_ISREG(st->st_mode)) {
        u->request.u.put.size = st->st_size > u->start ? (uint64_t)(st->st_size - u->start) : 0;
        u->xattr_error = metadata_read((struct metadata_file){.fd = u->fd}, st, policy, u->metadata);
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

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* Detects accidental differences between two reads of a file, at a small fraction of the cost of a digest. */
static uint64_t add_to_checksum(uint64_t sum, const uint8_t *bytes, size_t size) {
    uint64_t word;
    for (; size >= sizeof(word); bytes += sizeof(word), size -= sizeof(word)) {
        memcpy(&word, bytes, sizeof(word));
        sum = (sum ^ word) * CHECKSUM_PRIME;
        sum ^= sum >> 32;
    }
    for (; size > 0; bytes++, size--) {
        sum = (sum ^ *bytes) * CHECKSUM_PRIME;
    }
    return sum;
}

/* Reads a full block, or less if a pipe pauses: the node waits at most ten minutes for a message. Returns 0 or an
 * errno. */
static int read_block(struct upload *u, struct upload_reader *r, size_t *ret_size) {
    size_t size = 0, wanted = r->limit - r->total < LOCAL_BLOCK ? (size_t)(r->limit - r->total) : LOCAL_BLOCK;
    struct pollfd input = {.fd = u->fd, .events = POLLIN};
    bool is_file = S_ISREG(u->opened.st_mode);
    while (size < wanted && !r->at_end) {
        int ready = is_file ? 1 : poll(&input, 1, PAUSE_MS);
        if (ready == 0) {
            break;
        }
        ssize_t got = ready < 0 ? -1 : read(u->fd, u->block + size, wanted - size);
        if (got < 0 && errno != EINTR && (is_file || errno != EAGAIN)) {
            return errno;
        }
        size += got > 0 ? (size_t)got : 0;
        r->at_end = got == 0;
    }
    r->total += size;
    r->at_end |= r->total == r->limit;
    r->checksum = is_file ? add_to_checksum(r->checksum, u->block, size) : 0;
    *ret_size = size;
    return 0;
}

/* Reads the file again. That leaves the last block in u->block, as the first read did. */
static bool reads_the_same(struct upload *u, const struct upload_reader *first) {
    struct upload_reader again = {.limit = first->total};
    size_t size;
    bool is_readable = lseek(u->fd, u->start, SEEK_SET) == u->start;
    while (is_readable && !again.at_end) {
        is_readable = read_block(u, &again, &size) == 0;
    }
    return is_readable && again.total == first->total && again.checksum == first->checksum;
}

static bool same_time(const struct timespec *a, const struct timespec *b) {
    return a->tv_sec == b->tv_sec && a->tv_nsec == b->tv_nsec;
}

/* A file that is rewritten while it is read would be stored as it never was; one that only grows is stored as it was
 * when opened. A writer can restore the mtime but not the ctime, which also changes harmlessly with the mode and the
 * number of links. Returns the cause for which the file must not be stored, or NULL. */
static const char *check_unchanged(struct upload *u, const struct upload_reader *r) {
    const struct stat *was = &u->opened;
    struct stat st;
    if (!S_ISREG(was->st_mode)) {
        return NULL;
    }
    if (fstat(u->fd, &st) != 0) {
        return strerror(errno);
    }
    if (st.st_size > was->st_size && r->total == u->request.u.put.size && reads_the_same(u, r)) {
        progress_clear(u->progress);
        cli_error("warning: %s grew while it was read; storing it as it was when opened", u->path);
        return NULL;
    }
    bool explained = st.st_nlink != was->st_nlink || st.st_mode != was->st_mode;
    if (st.st_size != was->st_size || !same_time(&st.st_mtim, &was->st_mtim) ||
        (!explained && !same_time(&st.st_ctim, &was->st_ctim))) {
        return "it was changed while it was read, so it is not stored; retry";
    }
    return was->st_size == 0 && r->total > 0 && r->total == r->limit ? "it reports no size and does not end" : NULL;
}

/* A file in /proc reports size 0 and has content all the same. An empty file that gets content changes its size. */
static uint64_t read_limit(const struct upload *u) {
    struct stat st;
    uint8_t byte;
    bool is_generated = S_ISREG(u->opened.st_mode) && u->opened.st_size == 0 &&
                        pread(u->fd, &byte, sizeof(byte), 0) != 0 && fstat(u->fd, &st) == 0 && st.st_size == 0;
    return !is_generated ? u->request.u.put.size : u->in_tree ? GENERATED_FILE_MAX : UINT64_MAX;
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

/* Returns 0, LOCAL_ANSWERED or an error of the connection. Sets *ret_exit if the input could not be read. */
static int send_content(struct upload *u, int *ret_exit) {
    struct upload_reader r = {.limit = read_limit(u)};
    while (!r.at_end) {
        size_t size = 0;
        int error = read_block(u, &r, &size);
        const char *cause = error ? strerror(error) : r.at_end ? check_unchanged(u, &r) : NULL;
        if (cause || (r.at_end && u->command.argv)) {
            progress_clear(u->progress);
        }
        if (cause) {
            cli_error("%s: %s", u->path, cause);
        }
        if (cause || (r.at_end && u->command.argv && piped_end(&u->command) != 0)) {
            *ret_exit = CLI_FAILED;
            return 0;
        }
        const struct client_message m = {.kind = CLIENT_DATA, .u.data = {.bytes = u->block, .size = size}};
        if (r.at_end && size > 0) {
            local_queue(u->local, &m);
        }
        int rc = r.at_end ? 0 : local_send(u->local, &m);
        if (rc != 0) {
            return rc;
        }
        progress_add(u->progress, size);
    }
    return local_send(u->local, &(const struct client_message){.kind = CLIENT_END});
}

void upload_complain_of_xattrs(const char *path, int error) {
    cli_error("%s: stored without its extended attributes: %s; use --no-xattrs to accept that", path,
              error == E2BIG ? "with --meta they may have at most 2000 bytes" : strerror(error));
}

/* The request leaves with the first block, unless that may take long to come. *ret_sent is the result of sending. */
static int send_request(struct upload *u, bool is_stream, int *ret_sent) {
    struct client_message m = u->request;
    struct buf space;
    buf_init(&space, ATTRIBUTES_USER_MAX);
    int rc = metadata_encode(u->metadata, &u->request.u.put.attributes, &space, &m.u.put.attributes);
    if (rc != 0 && u->metadata->xattrs_size > 0) {
        metadata_release(u->metadata);
        u->metadata->flags |= METADATA_NO_XATTRS;
        u->xattr_error = E2BIG;
        rc = metadata_encode(u->metadata, &u->request.u.put.attributes, &space, &m.u.put.attributes);
    }
    if (rc == 0 && is_stream) {
        *ret_sent = local_send(u->local, &m);
    } else if (rc == 0) {
        local_queue(u->local, &m);
    } else {
        cli_error("%s: --meta leaves no space for the owner or hard links: shorten it, or use --no-owners", u->path);
    }
    buf_release(&space);
    return rc == 0 ? CLI_DONE : CLI_FAILED;
}

/* `rc` is the result of sending. After an early refusal the node still expects the rest of the content, and would take
 * the next request on this connection for a protocol error, so the connection is closed. */
static int await_result(struct upload *u, int rc) {
    struct client_message result;
    bool is_early = rc == LOCAL_ANSWERED;
    rc = rc < 0 ? rc : local_expect(u->local, CLIENT_RESULT, &result, NULL);
    rc = rc == 0 && is_early ? local_broken(u->local) : rc;
    if (rc != 0) {
        progress_clear(u->progress);
        int exit_code = local_complain(u->local, rc);
        if (is_early) {
            local_close(u->local);
        }
        return exit_code;
    }
    memcpy(u->version, result.u.result.version, sizeof(u->version));
    u->size = result.u.result.size;
    u->before = result.u.result.before;
    if (u->xattr_error) {
        progress_clear(u->progress);
        upload_complain_of_xattrs(u->path, u->xattr_error);
    }
    return u->xattr_error ? CLI_FAILED : CLI_DONE;
}

int upload_run(struct upload *u) {
    int rc = 0, exit_code = send_request(u, !S_ISREG(u->opened.st_mode), &rc);
    if (exit_code == CLI_DONE && rc == 0) {
        rc = send_content(u, &exit_code);
    }
    return exit_code == CLI_DONE ? await_result(u, rc) : exit_code;
}

int upload_block(struct upload *u, size_t size) {
    u->request.u.put.size = size;
    int rc = 0, exit_code = send_request(u, false, &rc);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (size > 0) {
        local_queue(u->local, &(const struct client_message){.kind = CLIENT_DATA, .u.data = {u->block, size}});
    }
    return await_result(u, local_send(u->local, &(const struct client_message){.kind = CLIENT_END}));
}
