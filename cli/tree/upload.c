#include "cli/tree/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "cli/tree/metadata_io.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define PAUSE_MS 60000                 /* without a byte to read */
#define GENERATED_FILE_MAX (64u << 20) /* bytes of a file in a tree that reports no size, as in /proc */
#define OFFERED_SIZE_MIN (1u << 20)    /* a smaller file is not worth a round trip */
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
    u->expected_size = UINT64_MAX;
    if (S_ISREG(st->st_mode)) {
        u->expected_size = st->st_size > u->start ? (uint64_t)(st->st_size - u->start) : 0;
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
    size_t size = 0, wanted = r->limit - r->total < UPLOAD_BLOCK ? (size_t)(r->limit - r->total) : UPLOAD_BLOCK;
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
    if (st.st_size > was->st_size && r->total == u->expected_size && reads_the_same(u, r)) {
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
    return !is_generated ? u->expected_size : u->in_tree ? GENERATED_FILE_MAX : UINT64_MAX;
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

/* Returns a status of libshoal. Sets *ret_exit if the input could not be read. *shown counts the bytes that the
 * progress line includes, which a second pass does not add again. */
static int send_content(struct upload *u, struct shoal_op *op, uint64_t *shown, int *ret_exit) {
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
        int rc = r.at_end && size == 0 ? 0 : shoal_write(op, u->block, size, NULL);
        if (rc != 0) {
            return rc;
        }
        if (r.total > *shown) {
            progress_add(u->progress, r.total - *shown);
            *shown = r.total;
        }
    }
    return shoal_write_end(op);
}

void upload_report_xattrs(const char *path, int error) {
    cli_error("%s: stored without its extended attributes: %s; use --no-xattrs to accept that", path,
              error == E2BIG ? "with --meta they may have at most 2000 bytes" : strerror(error));
}

void upload_print_savings(uint64_t size, uint64_t before, uint64_t sent) {
    char text[FORMAT_SIZE_MAX];
    if (before > 0) {
        format_size(before, text);
        printf(", %s of it was there already", text);
    }
    if (sent != size) {
        format_size(sent, text);
        printf("; %s sent", text);
    }
}

/* Combines the metadata with the user's pairs. The attributes of `out` point into `space`. */
static int encode_options(struct upload *u, struct buf *space, struct shoal_change_options *out) {
    *out = u->options;
    out->size = sizeof(*out);
    buf_init(space, SHOAL_ATTRIBUTES_MAX);
    int rc = metadata_encode(u->metadata, &u->options.attributes, space, &out->attributes);
    if (rc != 0 && u->metadata->xattrs_size > 0) {
        metadata_release(u->metadata);
        u->metadata->flags |= METADATA_NO_XATTRS;
        u->xattr_error = E2BIG;
        rc = metadata_encode(u->metadata, &u->options.attributes, space, &out->attributes);
    }
    if (rc != 0) {
        buf_release(space);
        cli_error("%s: --meta leaves no space for the owner or hard links: shorten it, or use --no-owners", u->path);
    }
    return rc == 0 ? CLI_DONE : CLI_FAILED;
}

static int report_result(struct upload *u, const struct shoal_op *op, int rc, const struct shoal_file *stored) {
    if (rc != 0 || u->xattr_error) {
        progress_clear(u->progress);
    }
    if (rc != 0) {
        return cli_report(op, rc);
    }
    u->version = stored->version;
    u->size = stored->size;
    u->before = stored->deduplicated;
    u->sent = stored->sent;
    if (u->xattr_error) {
        upload_report_xattrs(u->path, u->xattr_error);
    }
    return u->xattr_error ? CLI_FAILED : CLI_DONE;
}

/* The request for a pipe leaves at once, so that a refusal need not wait for the first block. */
static int send_all(struct upload *u, struct shoal_op *op) {
    const struct shoal_file *stored = NULL;
    uint64_t shown = 0;
    int exit_code = CLI_DONE, rc = S_ISREG(u->opened.st_mode) ? 0 : shoal_write(op, NULL, 0, NULL);
    while (rc == 0 && exit_code == CLI_DONE && !stored) {
        rc = send_content(u, op, &shown, &exit_code);
        rc = rc || exit_code ? rc : shoal_file_info(op, &stored);
        if (rc == SHOAL_REWIND && lseek(u->fd, u->start, SEEK_SET) != u->start) {
            cli_error("%s: cannot read it again for another node: %s", u->path, strerror(errno));
            exit_code = CLI_FAILED;
        }
        rc = rc == SHOAL_REWIND ? 0 : rc;
    }
    return exit_code ? exit_code : report_result(u, op, rc, stored);
}

bool upload_offers_digests(const struct upload *u) {
    return shoal_is_remote(u->shoal) && S_ISREG(u->opened.st_mode) && u->expected_size >= OFFERED_SIZE_MIN;
}

int upload_run(struct upload *u) {
    struct shoal_change_options options;
    struct buf space;
    if (encode_options(u, &space, &options) != CLI_DONE) {
        return CLI_FAILED;
    }
    options.rewindable = S_ISREG(u->opened.st_mode);
    options.expected_size = options.rewindable ? u->expected_size : 0;
    options.offer_digests = upload_offers_digests(u);
    struct shoal_op *op = shoal_put(u->shoal, u->name, &options);
    buf_release(&space);
    int exit_code = send_all(u, op);
    shoal_op_free(op);
    return exit_code;
}

int upload_block(struct upload *u, size_t size) {
    struct shoal_change_options options;
    const struct shoal_file *stored = NULL;
    struct buf space;
    if (encode_options(u, &space, &options) != CLI_DONE) {
        return CLI_FAILED;
    }
    struct shoal_op *op = shoal_put_bytes(u->shoal, u->name, u->block, size, &options);
    buf_release(&space);
    int rc = shoal_file_info(op, &stored);
    int exit_code = report_result(u, op, rc, stored);
    u->sent = size;
    shoal_op_free(op);
    return exit_code;
}
