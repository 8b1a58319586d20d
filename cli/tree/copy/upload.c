/* Uploads one local file or pipe, and makes sure that a file has not changed while it was read. */
#include "cli/tree/copy/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/disk/metadata_io.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define PAUSE_MS 60000                 /* without a byte to read */
#define GENERATED_FILE_MAX (64u << 20) /* bytes of a file in a tree that reports no size, as in /proc */
#define OFFERED_SIZE_MIN (1u << 20)    /* a smaller file is not worth a round trip */
#define CHECKSUM_PRIME 0x9e3779b97f4a7c15u

struct upload_reader {
    uint64_t limit, total; /* bytes */
    uint64_t checksum;     /* of the blocks so far */
    bool at_end;
};

/* Returns false with errno set. */
static bool open_input(struct upload *u) {
    if (u->command.argv) {
        u->fd = piped_start(&u->command);
    } else if (strcmp(u->path, "-") == 0) {
        u->fd = STDIN_FILENO;
    } else {
        u->fd = open(u->path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    }
    if (u->fd < 0) {
        return false;
    }
    if (fstat(u->fd, &u->opened) != 0) {
        return false;
    }
    if (!S_ISREG(u->opened.st_mode)) {
        return true;
    }
    u->start = lseek(u->fd, 0, SEEK_CUR);
    return u->start >= 0;
}

int upload_open(struct upload *u, const struct metadata_policy *policy) {
    const struct stat *st = &u->opened;
    if (!open_input(u)) {
        cli_error("%s: %s", u->path, strerror(errno));
        return CLI_FAILED;
    }
    u->expected_size = UINT64_MAX;
    if (S_ISREG(st->st_mode)) {
        u->expected_size = st->st_size > u->start ? (uint64_t)(st->st_size - u->start) : 0;
        u->xattr_error = metadata_read((struct metadata_file){.fd = u->fd}, st, policy, u->metadata);
        if (!policy->xattrs) {
            u->metadata->mode = metadata_narrow_mode((struct metadata_file){.fd = u->fd}, metadata_mode_of(st));
        }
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
static int read_block(struct upload *u, struct upload_reader *reader, size_t *ret_size) {
    const size_t wanted = (size_t)MIN(reader->limit - reader->total, UPLOAD_BLOCK);
    size_t size = 0;
    struct pollfd input = {.fd = u->fd, .events = POLLIN};
    bool is_file = S_ISREG(u->opened.st_mode);

    while (size < wanted && !reader->at_end) {
        int ready = 1;
        if (!is_file) {
            ready = poll(&input, 1, PAUSE_MS);
        }
        if (ready == 0) {
            break;
        }

        ssize_t got = -1;
        if (ready >= 0) {
            got = read(u->fd, u->block + size, wanted - size);
        }
        if (got < 0 && errno != EINTR && (is_file || errno != EAGAIN)) {
            return errno;
        }
        if (got > 0) {
            size += (size_t)got;
        }
        reader->at_end = got == 0;
    }

    reader->total += size;
    reader->at_end |= reader->total == reader->limit;
    if (is_file) {
        reader->checksum = add_to_checksum(reader->checksum, u->block, size);
    }
    *ret_size = size;
    return 0;
}

/* Returns whether a second read gives the same bytes. It overwrites u->block, which has not been sent yet, but on
 * success that holds the same last block again. */
static bool reads_the_same(struct upload *u, const struct upload_reader *first) {
    struct upload_reader again = {.limit = first->total};
    size_t size;
    if (lseek(u->fd, u->start, SEEK_SET) != u->start) {
        return false;
    }
    while (!again.at_end) {
        if (read_block(u, &again, &size) != 0) {
            return false;
        }
    }
    return again.total == first->total && again.checksum == first->checksum;
}

/* A longer content that was saved before the first read looks like an append. Only an earlier digest can tell. */
static bool has_known_start(const struct upload *u) {
    struct digest digest;
    if (!u->digest) {
        return true;
    }
    if (lseek(u->fd, u->start, SEEK_SET) != u->start || digest_file(u->fd, u->expected_size, &digest) != 0) {
        return false;
    }
    return digest_equal(&digest, u->digest);
}

static bool was_renamed(const struct upload *u) {
    struct stat st;
    return u->in_tree && lstat(u->path, &st) != 0 && errno == ENOENT;
}

/* A file that is rewritten while it is read would be stored as it never was; one that only grows is stored as it was
 * when opened. A writer can restore the mtime but not the ctime, which also changes harmlessly with the mode and the
 * number of links. Returns the cause for which the file must not be stored, or NULL. */
static const char *check_unchanged(struct upload *u, const struct upload_reader *reader) {
    const struct stat *was = &u->opened;
    struct stat st;
    if (!S_ISREG(was->st_mode)) {
        return NULL;
    }
    if (fstat(u->fd, &st) != 0) {
        return strerror(errno);
    }

    const bool has_grown = st.st_size > was->st_size && reader->total == u->expected_size;
    if (has_grown && reads_the_same(u, reader) && has_known_start(u)) {
        progress_clear(u->progress);
        cli_warning("%s grew while it was read; storing it as it was when opened", u->path);
        return NULL;
    }

    bool is_ctime_explained = st.st_nlink != was->st_nlink || st.st_mode != was->st_mode;
    const bool has_new_ctime = metadata_time_of(&st.st_ctim) != metadata_time_of(&was->st_ctim);
    const bool hides_write = !is_ctime_explained && has_new_ctime && !was_renamed(u);
    if (st.st_size != was->st_size || metadata_time_of(&st.st_mtim) != metadata_time_of(&was->st_mtim) || hides_write) {
        return "it was changed while it was read, so it is not stored; retry";
    }
    if (was->st_size == 0 && reader->total > 0 && reader->total == reader->limit) {
        return "it reports no size and does not end";
    }
    return NULL;
}

/* Returns true for a file that reports size 0 but has content, as in /proc. The size is checked again after the read,
 * to rule out an ordinary empty file that has just been written to. */
static bool is_generated(const struct upload *u) {
    struct stat st;
    uint8_t byte;

    if (!S_ISREG(u->opened.st_mode) || u->opened.st_size != 0) {
        return false;
    }
    if (pread(u->fd, &byte, sizeof(byte), 0) == 0) {
        return false;
    }
    return fstat(u->fd, &st) == 0 && st.st_size == 0;
}

static uint64_t read_limit(const struct upload *u) {
    if (!is_generated(u)) {
        return u->expected_size;
    }
    return u->in_tree ? GENERATED_FILE_MAX : UINT64_MAX;
}

/* Reads a block. At the end, it also checks that the input may be stored. It reports its errors. */
static bool next_block(struct upload *u, struct upload_reader *reader, size_t *ret_size) {
    const char *cause = NULL;
    const int error = read_block(u, reader, ret_size);

    if (error != 0) {
        cause = strerror(error);
    } else if (reader->at_end) {
        cause = check_unchanged(u, reader);
    }
    if (cause) {
        progress_clear(u->progress);
        cli_error("%s: %s", u->path, cause);
        return false;
    }
    if (reader->at_end && u->command.argv) {
        progress_clear(u->progress);
        return piped_end(&u->command) == 0;
    }
    return true;
}

int upload_read(void *upload, tree_sink *sink, void *ctx) {
    struct upload *u = upload;
    if (u->was_read && lseek(u->fd, u->start, SEEK_SET) != u->start) {
        cli_error("%s: cannot read it again for another node: %s", u->path, strerror(errno));
        return CLI_FAILED;
    }
    u->was_read = true;

    struct upload_reader reader = {.limit = read_limit(u)};
    while (!reader.at_end) {
        size_t size = 0;
        if (!next_block(u, &reader, &size)) {
            return CLI_FAILED;
        }
        if (!reader.at_end || size > 0) {
            TRY(sink(ctx, u->block, size));
        }
    }
    return CLI_DONE;
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

void upload_report_xattrs(const char *path, int error) {
    cli_error("%s: stored without some extended attributes: %s; use --no-xattrs to accept that", path,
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

int upload_describe(struct upload *u, struct buf *space, struct shoal_attributes *out) {
    metadata_fit(u->metadata, &u->options.attributes);
    if (!u->may_omit_xattrs && (u->metadata->flags & METADATA_MORE_XATTRS)) {
        u->xattr_error = E2BIG;
    }
    if (metadata_encode(u->metadata, &u->options.attributes, space, out) != 0) {
        cli_error("%s: --meta leaves no space for the owner or hard links: shorten it, or use --no-owners", u->path);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int report_result(struct upload *u, const struct shoal_op *op, int rc, const struct shoal_file *stored) {
    u->status = rc;
    if (u->expects_race && rc == SHOAL_ERR_PRECONDITION) {
        return CLI_FAILED;
    }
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
        return CLI_FAILED;
    }
    return CLI_DONE;
}

struct upload_sending {
    struct progress *progress;
    struct shoal_op *op;
    int status;            /* of libshoal */
    uint64_t total, shown; /* bytes of this pass, and those that the progress line includes */
};

static int send_bytes(void *ctx, const uint8_t *bytes, size_t size) {
    struct upload_sending *s = ctx;
    s->status = shoal_write(s->op, bytes, size, NULL);
    if (s->status != 0) {
        return CLI_FAILED;
    }
    s->total += size;
    if (s->total > s->shown) {
        progress_add(s->progress, s->total - s->shown);
        s->shown = s->total;
    }
    return CLI_DONE;
}

/* Sends the content, again from its start after each SHOAL_REWIND. */
static int send_all(struct upload *u, struct upload_sending *s, upload_supplier *supply, void *ctx) {
    const struct shoal_file *stored = NULL;
    while (s->status == 0 && !stored) {
        s->total = 0;
        const int exit_code = supply(ctx, send_bytes, s);
        if (s->status == 0) {
            TRY(exit_code);
            s->status = shoal_write_end(s->op);
        }
        if (s->status == 0) {
            s->status = shoal_file_info(s->op, &stored);
        }
        if (s->status == SHOAL_REWIND) {
            s->status = 0;
        }
    }
    return report_result(u, s->op, s->status, stored);
}

bool upload_offers_digests(struct shoal *shoal, uint64_t size) {
    return shoal_is_remote(shoal) && size >= OFFERED_SIZE_MIN;
}

int upload_send(struct upload *u, struct shoal_change_options *options, upload_supplier *supply, void *ctx) {
    options->offer_digests |= upload_offers_digests(u->shoal, options->expected_size);
    struct upload_sending s = {.progress = u->progress, .op = shoal_put(u->shoal, u->name, options)};
    if (!options->rewindable) {
        /* An empty write sends the request at once, so that a refusal need not wait for the pipe's first block. */
        s.status = shoal_write(s.op, NULL, 0, NULL);
    }
    const int exit_code = send_all(u, &s, supply, ctx);
    shoal_op_free(s.op);
    return exit_code;
}

int upload_send_block(struct upload *u, const struct shoal_change_options *options, size_t size) {
    const struct shoal_file *stored = NULL;
    struct shoal_op *op = shoal_put_bytes(u->shoal, u->name, u->block, size, options);
    const int rc = shoal_file_info(op, &stored);
    const int exit_code = report_result(u, op, rc, stored);
    u->sent = size;
    shoal_op_free(op);
    return exit_code;
}

/* Without `block_size`, it sends the content of `fd`. */
static int describe_and_send(struct upload *u, const size_t *block_size) {
    struct shoal_change_options options = u->options;
    struct buf space;
    options.size = sizeof(options);
    buf_init(&space, SHOAL_ATTRIBUTES_MAX);
    int exit_code = upload_describe(u, &space, &options.attributes);
    if (exit_code == CLI_DONE && block_size) {
        exit_code = upload_send_block(u, &options, *block_size);
    } else if (exit_code == CLI_DONE) {
        options.rewindable = S_ISREG(u->opened.st_mode);
        options.expected_size = options.rewindable ? u->expected_size : 0;
        exit_code = upload_send(u, &options, upload_read, u);
    }
    buf_release(&space);
    return exit_code;
}

int upload_run(struct upload *u) {
    return describe_and_send(u, NULL);
}

int upload_block(struct upload *u, size_t size) {
    return describe_and_send(u, &size);
}
