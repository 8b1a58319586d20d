#include "cli/below.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/crew.h"
#include "cli/names.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/name.h"

struct below {
    const struct below_params *params;
    const char *prefix;
    struct crew crew;
    char last[CLIENT_NAME_MAX]; /* name; the first of its entries says whether it is gone */
    size_t last_size;           /* 0: there was none yet */
    bool gone;
    uint64_t refused;
    atomic_ullong done; /* files, without the directories */
};

struct below_job {
    struct client_message request;
    bool is_directory;
    char name[CLIENT_NAME_MAX + 1], to[CLIENT_NAME_MAX + 1];
};

static int ask(struct local *l, const struct client_message *request) {
    struct client_message answer;
    int rc = local_send(l, request);
    return rc < 0 ? rc : local_expect(l, CLIENT_RESULT, &answer, NULL);
}

static struct client_message removal_of(const struct below_job *j) {
    return (struct client_message){.kind = CLIENT_RM, .u.put.name = client_text_of(j->name)};
}

static int work(void *ctx, struct crew_worker *w, void *job) {
    struct below *b = ctx;
    struct below_job *j = job;
    int rc = ask(&w->local, &j->request);
    bool taken = rc == ERR_PRECONDITION && j->request.kind == CLIENT_COPY; /* its new name, with --if-absent */
    if (taken && j->is_directory) {                                        /* the one that is there takes the files */
        const struct client_message removal = removal_of(j);
        rc = j->request.u.copy.moves ? ask(&w->local, &removal) : 0;
    }
    atomic_fetch_add(&b->done, rc == 0 && !j->is_directory);
    free(j);
    bool passed_over = rc == ERR_NOT_FOUND || (rc == ERR_PRECONDITION && !taken);
    return rc == 0 || passed_over ? CLI_DONE : local_complain(&w->local, rc);
}

/* False: the job is not to be done. */
static bool name_copy(struct below *b, struct below_job *j) {
    /* A key without a slash in the default bucket is listed without the bucket. */
    const char *below = strchr(j->name, '/') ? j->name + strlen(b->prefix) : j->name;
    struct name name;
    int size = snprintf(j->to, sizeof(j->to), "%s%s", b->params->to, below);
    if ((size_t)size < sizeof(j->to) && name_parse(j->to, (size_t)size, &name) == 0) {
        j->request.u.copy.from = client_text_of(j->name);
        j->request.u.copy.to = client_text_of(j->to);
        return true;
    }
    if (below[0] != '\0') {
        cli_error("%s: its name below %s would be too long", j->name, b->params->to);
        b->refused++;
        return false;
    }
    /* The folder becomes a whole bucket, which keeps no mode and no time. */
    bool moves = j->request.u.copy.moves;
    j->request = removal_of(j);
    return moves;
}

static bool name_job(struct below *b, struct below_job *j) {
    if (j->request.kind == CLIENT_COPY) {
        return name_copy(b, j);
    }
    *(j->request.kind == CLIENT_RM ? &j->request.u.put.name : &j->request.u.get.name) = client_text_of(j->name);
    return true;
}

static bool each(void *ctx, const struct client_entry *e, bool kept) {
    struct below *b = ctx;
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
    struct below_job *j = calloc(1, sizeof(*j));
    CHECK(j);
    j->request = request;
    j->is_directory = e->name.bytes[e->name.size - 1] == '/';
    memcpy(j->name, e->name.bytes, e->name.size);
    if (!name_job(b, j)) {
        free(j);
        return true;
    }
    return crew_give(&b->crew, j);
}

static bool each_name(void *ctx, const struct client_entry *e) {
    return each(ctx, e, false);
}

static int list(struct below *b, const char *command, const char *dir, const char *prefix) {
    struct local l;
    if (b->params->versions) {
        return versions_run(command, dir, prefix, each, b);
    }
    int rc = local_open(&l, command, dir, -1);
    rc = rc ? rc : listing_run(&l, &(const struct listing_params){.prefix = prefix, .each = each_name, .ctx = b});
    int exit_code = rc ? local_complain(&l, rc) : CLI_DONE;
    local_close(&l);
    return exit_code;
}

static int tell(const struct below *b, const char *command, int exit_code) {
    unsigned long long failed = b->crew.failed + b->refused;
    if (exit_code == CLI_DONE && b->last_size == 0) {
        cli_error("%s: there is nothing below '%s': see 'shoal ls'", command, b->prefix);
        return CLI_NOT_FOUND;
    }
    printf("%llu %s", (unsigned long long)atomic_load(&b->done), b->params->done);
    printf(failed > 0 ? "; %llu failed\n" : "\n", failed);
    return exit_code ? exit_code : failed > 0 ? CLI_FAILED : cli_finish_output();
}

int below_run(struct cli_args *args, const struct below_params *params) {
    const char *command = args->command->name;
    if (names_check_folder(args, args->operands[0]) == CLI_STOP) {
        return args->exit;
    }
    struct below *b = calloc(1, sizeof(*b));
    CHECK(b);
    b->params = params;
    b->prefix = args->operands[0];
    crew_start(&b->crew,
               &(const struct crew_params){
                   .command = command, .dir = args->dir, .interrupt_fd = -1, .work = work, .drop = free, .ctx = b});
    int exit_code = list(b, command, args->dir, b->prefix), failed = crew_end(&b->crew);
    exit_code = tell(b, command, exit_code ? exit_code : failed);
    free(b);
    return exit_code;
}
