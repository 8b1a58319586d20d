#include "cli/tree/batch.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/tree/worker_pool.h"
#include "cli/term/format.h"
#include "cli/term/name_args.h"
#include "cli/tree/past_listing.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct batch {
    const struct batch_params *params;
    char prefix[NAMES_TEXT_SIZE];
    struct worker_pool pool;
    char last[CLIENT_NAME_MAX]; /* name; the first of its entries says whether it is gone */
    size_t last_size;           /* 0: there was none yet */
    bool gone;
    atomic_ullong done; /* files, without the directories */
};

struct batch_job {
    struct client_message request;
    bool is_directory;
    char name[CLIENT_NAME_MAX + 1];
};

static int work(void *ctx, struct pool_worker *w, void *job) {
    struct batch *b = ctx;
    struct batch_job *j = job;
    int rc = transfer_request(&w->local, &j->request);
    b->done += rc == 0 && !j->is_directory;
    free(j);
    return rc == 0 || rc == ERR_NOT_FOUND || rc == ERR_PRECONDITION ? CLI_DONE : local_complain(&w->local, rc);
}

static bool each(void *ctx, const struct client_entry *e, bool kept) {
    struct batch *b = ctx;
    struct client_message request;
    bool first = b->last_size != e->name.size || memcmp(b->last, e->name.bytes, e->name.size) != 0;
    if (first) {
        b->gone = kept;
        b->last_size = e->name.size;
        memcpy(b->last, e->name.bytes, e->name.size);
    }
    if (!b->params->request(b->params->ctx, e, first, b->gone, &request)) {
        return true;
    }
    struct batch_job *j = calloc(1, sizeof(*j));
    CHECK(j);
    j->request = request;
    j->is_directory = e->name.bytes[e->name.size - 1] == '/';
    memcpy(j->name, e->name.bytes, e->name.size);
    *(j->request.kind == CLIENT_RM ? &j->request.u.put.name : &j->request.u.get.name) = client_text_of(j->name);
    if (b->params->dry_run) {
        format_planned(b->params->verb, j->name);
        free(j);
        return true;
    }
    return pool_submit(&b->pool, j);
}

static bool each_name(void *ctx, const struct client_entry *e) {
    return each(ctx, e, false);
}

static int list(struct batch *b, const char *command, const char *dir) {
    const struct listing_params names = {.prefix = b->prefix, .each = each_name, .ctx = b};
    return b->params->versions ? versions_run(command, dir, b->prefix, each, b)
                               : snapshot_list(command, dir, &names, SNAPSHOT_NOW, NULL);
}

static int summarize(const struct batch *b, const char *command, int exit_code) {
    unsigned long long failed = b->pool.failed;
    if (exit_code == CLI_DONE && b->last_size == 0) {
        return names_complain_of_empty_folder(command, b->prefix);
    }
    if (!b->params->dry_run) {
        printf("%llu %s", b->done, b->params->done);
        printf(failed > 0 ? "; %llu failed\n" : "\n", failed);
    }
    return exit_code ? exit_code : failed > 0 ? CLI_FAILED : cli_finish_output();
}

int batch_run(struct cli_args *args, const struct batch_params *params) {
    const char *command = args->command->name;
    struct batch *b = calloc(1, sizeof(*b));
    CHECK(b);
    b->params = params;
    if (names_read_folder(args, args->operands[0], b->prefix) == CLI_STOP) {
        free(b);
        return args->exit;
    }
    pool_start(&b->pool,
               &(const struct pool_params){
                   .command = command, .dir = args->dir, .interrupt_fd = -1, .work = work, .drop = free, .ctx = b});
    int exit_code = list(b, command, args->dir), failed = pool_finish(&b->pool);
    exit_code = summarize(b, command, exit_code ? exit_code : failed);
    free(b);
    return exit_code;
}
