#include "cli/push.h"

#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/crew.h"
#include "cli/format.h"
#include "cli/known.h"
#include "cli/upload.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/name.h"

struct push {
    const struct push_params *params;
    struct known_names known; /* what is there already */
    struct crew crew;
    struct progress progress;
    uint64_t same, skipped, refused;
    atomic_ullong removed; /* by the workers */
    atomic_ullong before;  /* bytes that they stored and that were there already */
};

/* One name. */
struct push_job {
    bool removes;
    uint8_t version[VERSION_SIZE]; /* that is to be removed */
    struct stat st;
    char target[PATH_MAX]; /* of a symbolic link */
    char name[NAME_TEXT_MAX + 2];
    char path[];
};

static void complain(struct push *p, const char *path, const char *why) {
    progress_clear(&p->progress);
    cli_error("%s: %s", path, why);
}

/* ---- workers ----------------------------------------------------------------------------------------------------- */

static int put_file(struct push *p, struct crew_worker *w, const struct push_job *j, struct client_message *m) {
    struct upload u = {
        .local = &w->local, .progress = &p->progress, .block = w->block, .path = j->path, .fd = -1, .request = *m};
    int exit_code = upload_open(&u);
    if (exit_code == CLI_DONE) {
        exit_code = upload_run(&u);
    }
    upload_close(&u);
    atomic_fetch_add(&p->before, u.before);
    return exit_code;
}

/* Of a directory there is nothing but its attributes to keep, of a link where it leads. */
static int put_text(struct push *p, struct crew_worker *w, struct client_message *m, const char *text) {
    struct client_message data = {.kind = CLIENT_DATA, .u.data = {(const uint8_t *)text, strlen(text)}}, answer;
    m->u.put.size = data.u.data.size;
    int rc = local_send(&w->local, m);
    rc = rc || data.u.data.size == 0 ? rc : local_send(&w->local, &data);
    rc = rc ? rc : local_send(&w->local, &(const struct client_message){.kind = CLIENT_END});
    rc = rc < 0 ? rc : local_expect(&w->local, CLIENT_RESULT, &answer, NULL);
    if (rc == 0) {
        progress_add(&p->progress, data.u.data.size);
        return CLI_DONE;
    }
    progress_clear(&p->progress);
    return local_complain(&w->local, rc);
}

/* What was stored under the name since it was listed is not what is to go. */
static int remove_name(struct push *p, struct crew_worker *w, const struct push_job *j) {
    struct client_message m = {.kind = CLIENT_RM}, answer;
    m.u.put.name = client_text_of(j->name);
    m.u.put.condition = CLIENT_MATCH;
    memcpy(m.u.put.match, j->version, sizeof(j->version));
    int rc = local_send(&w->local, &m);
    rc = rc < 0 ? rc : local_expect(&w->local, CLIENT_RESULT, &answer, NULL);
    if (rc == 0) {
        atomic_fetch_add(&p->removed, j->name[strlen(j->name) - 1] != '/');
    }
    if (rc == 0 || rc == ERR_NOT_FOUND || rc == ERR_PRECONDITION) {
        return CLI_DONE;
    }
    progress_clear(&p->progress);
    return local_complain(&w->local, rc);
}

static uint64_t changed_ns(const struct stat *st) {
    return (uint64_t)st->st_mtim.tv_sec * 1000000000 + (uint64_t)st->st_mtim.tv_nsec;
}

static int work(void *ctx, struct crew_worker *w, void *job) {
    struct push *p = ctx;
    struct push_job *j = job;
    struct client_message m = {.kind = CLIENT_PUT, .u.put.name = client_text_of(j->name)};
    m.u.put.attributes = p->params->attached;
    m.u.put.attributes.mode = j->st.st_mode;
    m.u.put.attributes.changed_ns = changed_ns(&j->st);
    int exit_code = j->removes               ? remove_name(p, w, j)
                    : S_ISREG(j->st.st_mode) ? put_file(p, w, j, &m)
                                             : put_text(p, w, &m, j->target);
    if (exit_code == CLI_DONE && !j->removes && !S_ISDIR(j->st.st_mode)) {
        progress_add_file(&p->progress, (uint64_t)j->st.st_size);
    }
    free(j);
    return exit_code;
}

/* ---- what there is to do ----------------------------------------------------------------------------------------- */

static struct push_job *job_new(const char *path, const char *name) {
    size_t size = strlen(path) + 1;
    struct push_job *j = calloc(1, sizeof(*j) + size);
    CHECK(j);
    memcpy(j->path, path, size);
    (void)snprintf(j->name, sizeof(j->name), "%s", name);
    return j;
}

static bool give(struct push *p, struct push_job *j) {
    if (!p->params->dry_run) {
        return crew_give(&p->crew, j);
    }
    format_planned(j->removes ? "remove" : "store", j->name);
    free(j);
    return true;
}

/* The name of a file `below` the directory; false: it cannot have one, or, of the directory itself, needs none. */
static bool name_of(struct push *p, const FTSENT *e, const char *below, char out[NAME_TEXT_MAX + 2]) {
    struct name name;
    int size = snprintf(out, NAME_TEXT_MAX + 2, "%s%s%s", p->params->to, below,
                        e->fts_info == FTS_D && below[0] != '\0' ? "/" : "");
    if (size <= NAME_TEXT_MAX && name_parse(out, (size_t)size, &name) == 0) {
        return true;
    }
    if (below[0] != '\0') {
        complain(p, e->fts_path,
                 "it has a name that no stored file can have: too long, not UTF-8, or with control characters");
        p->refused++;
    }
    return false;
}

/* Whether the swarm has it as it is here. */
static bool is_same(struct push *p, const char *name, const FTSENT *e) {
    const struct known_file *k = known_take(&p->known, name);
    const struct stat *st = e->fts_statp;
    if (!k || !p->params->changed || k->mode != st->st_mode ||
        (S_ISREG(st->st_mode) && k->size != (uint64_t)st->st_size)) {
        return false;
    }
    return p->params->checksum && S_ISREG(st->st_mode) ? known_matches(k, e->fts_accpath)
                                                       : k->changed_ns == changed_ns(st);
}

/* No directory can hold a file and a directory of one name, so such a tree would not come back whole. */
static void check_other_kind(struct push *p, const char *name, const FTSENT *e) {
    char other[NAME_TEXT_MAX + 3];
    bool is_directory = e->fts_info == FTS_D;
    (void)snprintf(other, sizeof(other), "%.*s%s", (int)strlen(name) - is_directory, name, is_directory ? "" : "/");
    if (!p->params->remove && known_find(&p->known, other)) {
        complain(p, e->fts_path,
                 is_directory
                     ? "the swarm still has a file of this name, and not both can be fetched: give --delete"
                     : "the swarm still has a folder of this name, and not both can be fetched: give --delete");
        p->refused++;
    }
}

static bool offer(struct push *p, const FTSENT *e, const char *below) {
    char name[NAME_TEXT_MAX + 2];
    if (!name_of(p, e, below, name)) {
        return true;
    }
    check_other_kind(p, name, e);
    if (is_same(p, name, e)) {
        p->same += !S_ISDIR(e->fts_statp->st_mode);
        return true;
    }
    struct push_job *j = job_new(e->fts_path, name);
    j->st = *e->fts_statp;
    if (S_ISLNK(j->st.st_mode) && readlink(e->fts_accpath, j->target, sizeof(j->target) - 1) < 0) {
        complain(p, e->fts_path, strerror(errno));
        p->refused++;
        free(j);
        return true;
    }
    return give(p, j);
}

/* False: there is no sense in going on. */
static bool visit(struct push *p, FTSENT *e, size_t from_size) {
    const char *below = e->fts_path + from_size;
    below += *below == '/';
    if (!filter_takes(p->params->filter, below)) {
        return true;
    }
    switch (e->fts_info) {
    case FTS_D:
    case FTS_F:
    case FTS_SL:
    case FTS_SLNONE:
        return offer(p, e, below);
    case FTS_DNR:
    case FTS_ERR:
    case FTS_NS:
        complain(p, e->fts_path, strerror(e->fts_errno));
        p->refused++;
        return true;
    case FTS_DEFAULT:
        complain(p, e->fts_path, "it is neither a file, nor a directory, nor a link: left out");
        p->skipped++;
        return true;
    default:
        return true;
    }
}

static int walk(struct push *p) {
    char from[PATH_MAX];
    size_t size = strlen(p->params->from);
    while (size > 1 && p->params->from[size - 1] == '/') {
        size--;
    }
    (void)snprintf(from, sizeof(from), "%.*s", (int)size, p->params->from);
    char *const roots[] = {from, NULL};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_COMFOLLOW, NULL);
    FTSENT *e;
    if (!tree) {
        complain(p, from, strerror(errno));
        return CLI_FAILED;
    }
    while ((e = fts_read(tree)) != NULL && visit(p, e, size)) {
    }
    (void)fts_close(tree);
    return CLI_DONE;
}

/* Whether the name stands for nothing here, or for a file where there is a directory, or the reverse. The walk does not
 * tell: a directory that could not be read to its end looks as if it held less. No link is followed. */
static bool is_gone(const struct push *p, const char *name) {
    char path[PATH_MAX + NAME_TEXT_MAX];
    struct stat st;
    size_t to = strlen(p->params->to);
    const char *below = strncmp(name, p->params->to, to) == 0 ? name + to : name;
    for (const char *part = below; *part != '\0'; part += *part == '/') {
        part += strcspn(part, "/");
        (void)snprintf(path, sizeof(path), "%s/%.*s", p->params->from, (int)(part - below), below);
        if (lstat(path, &st) != 0) {
            return errno == ENOENT || errno == ENOTDIR;
        }
        if (S_ISDIR(st.st_mode) != (*part == '/')) {
            return true;
        }
    }
    return false;
}

/* Those that have nothing here. */
static void remove_rest(struct push *p) {
    const struct known_file *k;
    while ((k = known_take(&p->known, NULL)) != NULL) {
        if (!is_gone(p, k->name)) {
            continue;
        }
        struct push_job *j = job_new("", k->name);
        j->removes = true;
        memcpy(j->version, k->version, sizeof(j->version));
        if (!give(p, j)) {
            return;
        }
    }
}

static void tell(struct push *p) {
    char bytes[FORMAT_SIZE_MAX];
    unsigned long long removed = atomic_load(&p->removed), failed = p->refused + p->crew.failed;
    unsigned long long before = atomic_load(&p->before);
    if (p->params->json) {
        printf("{\"stored\":%llu,\"failed\":%llu,\"size\":%llu,\"already_stored\":%llu}\n",
               (unsigned long long)p->progress.files, failed, (unsigned long long)p->progress.files_bytes, before);
        return;
    }
    format_size(p->progress.files_bytes, bytes);
    printf("%llu stored, %s", (unsigned long long)p->progress.files, bytes);
    if (before > 0) {
        format_size(before, bytes);
        printf(", %s of it was there already", bytes);
    }
    if (p->params->changed) {
        printf("; %llu as they were", (unsigned long long)p->same);
    }
    if (removed > 0) {
        printf("; %llu removed", removed);
    }
    if (p->skipped > 0) {
        printf("; %llu left out", (unsigned long long)p->skipped);
    }
    if (failed > 0) {
        printf("; %llu failed", failed);
    }
    puts(p->crew.gave_up != CLI_DONE ? "; the rest was not tried" : "");
}

/* Whether there is a directory to read. */
static int check_source(const struct push_params *params) {
    struct stat st;
    int error = stat(params->from, &st) != 0 ? errno : S_ISDIR(st.st_mode) ? 0 : ENOTDIR;
    if (error) {
        cli_error("%s: %s", params->from, strerror(error));
        return CLI_FAILED;
    }
    return CLI_DONE;
}

int push_run(const struct push_params *params) {
    struct push *p = calloc(1, sizeof(*p));
    CHECK(p);
    p->params = params;
    progress_init(&p->progress, params->to, PROGRESS_SIZE_UNKNOWN);
    int exit_code = check_source(params);
    if (exit_code == CLI_DONE && (params->changed || params->remove)) {
        exit_code = known_read(&p->known, params->command, params->dir, params->to, params->filter);
    }
    if (exit_code == CLI_DONE) {
        crew_start(&p->crew, &(const struct crew_params){.command = params->command,
                                                         .dir = params->dir,
                                                         .interrupt_fd = -1,
                                                         .work = work,
                                                         .drop = free,
                                                         .ctx = p});
        exit_code = walk(p);
        if (exit_code == CLI_DONE && params->remove && p->refused == 0) {
            remove_rest(p);
        }
        int done = crew_end(&p->crew);
        exit_code = exit_code ? exit_code : done;
        progress_clear(&p->progress);
        if (!params->dry_run) {
            tell(p);
        }
    }
    exit_code = exit_code == CLI_DONE && p->refused > 0 ? CLI_FAILED : exit_code;
    known_release(&p->known);
    free(p);
    return exit_code == CLI_DONE ? cli_finish_output() : exit_code;
}
