/* Gives all tries of a periodic run the versions that an input had at the run's start. The first try records them in a
 * file of the run, which is written once.
 *
 *   READING the record ──none──▶ FINDING the current versions ──▶ STORING ──▶ done
 *        └──────────────────────────────▶ [MATCHING a directory] ◀──┘ another try was first
 *
 * The record holds a digest of each name, and the names come from the swarm. A reader of the pool therefore learns no
 * name from it, and a writer cannot make a job read another file. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/jobs/scheduler/control.h"
#include "cli/jobs/scheduler/txn_internal.h"
#include "cli/lib/core/files/files.h"
#include "crypto/errors.h"

#define RECORD_FORMAT 1 /* its first byte; the sorted entries follow */

struct run_input_entry {
    uint8_t path_digest[8], version[16];
};

enum input_state { INPUT_READING, INPUT_FINDING, INPUT_STORING, INPUT_MATCHING };

struct jobs_run_input {
    struct client_op op;
    enum input_state state;
    char name[CLIENT_NAME_MAX + 1];
    bool is_directory;
    struct jobs_path record_name;
    struct buf record;
    struct buf files; /* each struct jobs_input_file is followed by its terminated path */
    size_t count;     /* of the files that have an entry */
    size_t offset;    /* of the next one to return */
    struct run_input_entry last;
    struct client_op *request;
};

static int compare_entries(const void *a, const void *b) {
    return memcmp(a, b, sizeof(struct run_input_entry));
}

static size_t entry_count(const struct buf *record) {
    return (record->size - 1) / sizeof(struct run_input_entry);
}

static struct run_input_entry entry_of(struct client_text path, const uint8_t version[16]) {
    struct run_input_entry entry;
    struct digest digest;
    digest_of(path.bytes, path.size, &digest);
    memcpy(entry.path_digest, digest.bytes, sizeof(entry.path_digest));
    memcpy(entry.version, version, sizeof(entry.version));
    return entry;
}

static void add_file(struct jobs_run_input *in, struct client_text path, const struct client_entry *listed) {
    struct jobs_input_file file = {
        .mode = listed->attributes.mode, .size = listed->size, .mtime_ns = listed->attributes.changed_ns};
    memcpy(file.version, listed->version, sizeof(file.version));
    buf_append(&in->files, &file, sizeof(file));
    buf_append(&in->files, path.bytes, path.size);
    buf_append(&in->files, "", 1);
}

static void add_only_file(struct jobs_run_input *in, const uint8_t version[16]) {
    struct client_entry listed = {0};
    memcpy(listed.version, version, sizeof(listed.version));
    add_file(in, client_text_of(""), &listed);
}

static void finish(struct jobs_run_input *in) {
    if (in->files.error) {
        client_op_fail_as(&in->op, NULL);
    } else {
        client_op_finish(&in->op);
    }
}

/* ---- directories ------------------------------------------------------------------------------------------------ */

static void begin_listing(struct jobs_run_input *in, enum input_state state) {
    const struct client_list_params params = {.prefix = client_text_of(in->name),
                                              .old_versions = state == INPUT_MATCHING};
    in->state = state;
    in->count = 0;
    in->last = (struct run_input_entry){0};
    (void)client_op_replace(&in->op, &in->request, client_list(in->op.client, &in->op, &params));
}

/* A listed name of the default bucket may lack its bucket. */
static struct client_text path_of(const struct jobs_run_input *in, struct client_text name) {
    const char *slash = memchr(name.bytes, '/', name.size);
    const size_t key_start = slash ? (size_t)(slash + 1 - name.bytes) : 0;
    const size_t start = key_start + strlen(strchr(in->name, '/') + 1);
    if (start >= name.size) {
        return client_text_of("");
    }
    return (struct client_text){name.bytes + start, name.size - start};
}

static bool is_recorded(const struct jobs_run_input *in, const struct run_input_entry *entry) {
    return bsearch(entry, in->record.bytes + 1, entry_count(&in->record), sizeof(*entry), compare_entries) != NULL;
}

/* Subdirectories have no content, so a later try takes them as they are. */
static void take_listed(struct jobs_run_input *in, const struct client_listed *listed) {
    const struct client_text path = path_of(in, listed->entry.name);
    if (path.size == 0) {
        return;
    }
    if (path.bytes[path.size - 1] == '/') {
        if (!listed->is_old) {
            add_file(in, path, &listed->entry);
        }
        return;
    }

    const struct run_input_entry entry = entry_of(path, listed->entry.version);
    if (in->state == INPUT_FINDING) {
        buf_append(&in->record, &entry, sizeof(entry));
    } else if (!is_recorded(in, &entry) || compare_entries(&entry, &in->last) == 0) {
        return; /* a version that is replaced during the listing can appear twice */
    }
    in->last = entry;
    in->count++;
    add_file(in, path, &listed->entry);
}

/* Returns whether the listing has ended with success. */
static bool take_listing(struct jobs_run_input *in) {
    struct client_listed listed;
    int rc;
    while ((rc = client_list_next(in->request, &listed)) == 0) {
        take_listed(in, &listed);
    }
    if (rc < 0) {
        client_op_fail_as(&in->op, in->request);
    }
    return rc == CLIENT_DONE;
}

/* ---- the states ------------------------------------------------------------------------------------------------- */

static void begin_finding(struct jobs_run_input *in) {
    const struct client_message request = {.kind = CLIENT_STAT, .u.get.name = client_text_of(in->name)};
    buf_append(&in->record, &(const uint8_t){RECORD_FORMAT}, 1);
    if (in->is_directory) {
        begin_listing(in, INPUT_FINDING);
        return;
    }
    in->state = INPUT_FINDING;
    (void)client_op_replace(&in->op, &in->request, client_file_request(in->op.client, &in->op, &request, NULL));
}

/* Returns whether the response has arrived. */
static bool take_stat(struct jobs_run_input *in) {
    const struct client_message *response;
    if (!client_op_await(&in->op, in->request)) {
        return false;
    }
    if (client_file_response(in->request, &response) != 0 || response->kind != CLIENT_STAT_REPLY) {
        client_op_fail_protocol(&in->op);
        return false;
    }
    const struct run_input_entry entry = entry_of(client_text_of(""), response->u.stat_reply.version);
    buf_append(&in->record, &entry, sizeof(entry));
    add_only_file(in, entry.version);
    return true;
}

static void continue_finding(struct jobs_run_input *in) {
    if (in->is_directory && !take_listing(in)) {
        return;
    }
    if (!in->is_directory && !take_stat(in)) {
        return;
    }
    if (in->record.error) {
        client_op_fail(&in->op, in->record.error, "the directory %s: %s", in->name, err_text(in->record.error));
        return;
    }
    if (entry_count(&in->record) == 0) {
        client_op_fail(&in->op, ERR_NOT_FOUND, "the directory %s has no files in the swarm", in->name);
        return;
    }
    qsort(in->record.bytes + 1, entry_count(&in->record), sizeof(struct run_input_entry), compare_entries);
    in->state = INPUT_STORING;
    (void)client_op_replace(&in->op, &in->request, jobs_once_file(&in->op, in->record_name.text, &in->record));
}

static void use_record(struct jobs_run_input *in, const struct buf *stored) {
    if (stored->size <= sizeof(struct run_input_entry) || stored->bytes[0] != RECORD_FORMAT) {
        client_op_fail(&in->op, ERR_INVALID, "%s is corrupt, or needs a later release", in->record_name.text);
        return;
    }
    if (stored->size == in->record.size && memcmp(stored->bytes, in->record.bytes, stored->size) == 0) {
        finish(in);
        return;
    }

    buf_clear(&in->files);
    if (!in->is_directory) {
        add_only_file(in, ((const struct run_input_entry *)(stored->bytes + 1))->version);
        finish(in);
        return;
    }
    buf_clear(&in->record);
    buf_append(&in->record, stored->bytes, stored->size);
    if (in->record.error) {
        client_op_fail_as(&in->op, NULL);
    } else {
        begin_listing(in, INPUT_MATCHING);
    }
}

static void continue_matching(struct jobs_run_input *in) {
    if (!take_listing(in)) {
        return;
    }
    if (in->count == entry_count(&in->record)) {
        finish(in);
    } else {
        client_op_fail(&in->op, ERR_STALE, "a file of %s has changed since the run began, and its version is not kept",
                       in->name);
    }
}

static void input_step(struct client_op *op) {
    struct jobs_run_input *in = (struct jobs_run_input *)op;
    if (in->state == INPUT_FINDING) {
        continue_finding(in);
    } else if (in->state == INPUT_MATCHING) {
        continue_matching(in);
    } else if (in->state == INPUT_READING && in->request->status == ERR_NOT_FOUND) {
        begin_finding(in);
    } else if (client_op_await(op, in->request)) {
        use_record(in, jobs_once_content(in->request));
    }
}

static void input_release(struct client_op *op) {
    struct jobs_run_input *in = (struct jobs_run_input *)op;
    buf_release(&in->record);
    buf_release(&in->files);
}

struct client_op *jobs_run_input(struct client *client, struct client_op *parent, const char *files, uint64_t run,
                                 const char *name) {
    static const struct client_op_type type = {.step = input_step, .release = input_release};
    struct jobs_run_input *in = client_op_new(client, parent, &type, sizeof(*in));
    const size_t size = strlen(name);
    struct digest digest;
    if (!in) {
        return NULL;
    }
    buf_init(&in->record, JOBS_LIST_MAX);
    buf_init(&in->files, SIZE_MAX);
    if (size == 0 || size > CLIENT_NAME_MAX) {
        client_op_fail(&in->op, ERR_INVALID, "the name of an input is empty or too long");
        return &in->op;
    }

    memcpy(in->name, name, size);
    in->is_directory = name[size - 1] == '/';
    digest_of(name, size, &digest);
    /* It sorts after the tokens of the attempts, so the removal of their files leaves it. */
    in->record_name = jobs_path("%.200stask/%" PRIu64 "/input.%016" PRIx64, files, run, get_u64(digest.bytes));
    (void)client_op_replace(&in->op, &in->request, jobs_once_file(&in->op, in->record_name.text, NULL));
    return &in->op;
}

bool jobs_run_input_next(struct client_op *op, struct jobs_input_file *out) {
    struct jobs_run_input *in = (struct jobs_run_input *)op;
    if (in->offset >= in->files.size) {
        return false;
    }
    memcpy(out, in->files.bytes + in->offset, sizeof(*out));
    out->path = (const char *)in->files.bytes + in->offset + sizeof(*out);
    in->offset += sizeof(*out) + strlen(out->path) + 1;
    return true;
}
