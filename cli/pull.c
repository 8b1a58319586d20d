#include "cli/pull.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/crew.h"
#include "cli/format.h"
#include "cli/interrupt.h"
#include "cli/known.h"
#include "cli/place.h"
#include "cli/progress.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/file_digest.h"

/* Directories get their times when nothing more is written below them. */
struct pull_directory {
    struct attributes attributes;
    struct pull_directory *next; /* the one that was found before */
    char below[];
};

struct pulling {
    const struct pull_params *params;
    int root, interrupt_fd;
    bool made; /* the directory was not there, so it gets the attributes of `top` */
    struct attributes top;
    struct crew crew;
    struct progress progress;
    struct known_names known;
    struct pull_directory *directories;
    uint64_t same, removed, refused;
};

/* One name. */
struct pull_job {
    struct attributes attributes;
    uint64_t size;     /* as it was listed */
    const char *below; /* the end of the name */
    char name[];
};

static int complain(struct pulling *p, const char *name, int error) {
    progress_clear(&p->progress);
    if (error == EINVAL || error == ELOOP || error == EXDEV) {
        cli_error("%s: it would lie outside of %s: left out", name, p->params->to);
    } else {
        cli_error("%s/%s: %s", p->params->to, name, strerror(error));
    }
    return CLI_FAILED;
}

/* ---- workers ----------------------------------------------------------------------------------------------------- */

static int write_all(int fd, const uint8_t *bytes, size_t size) {
    while (size > 0) {
        ssize_t wrote = write(fd, bytes, size);
        if (wrote < 0 && errno != EINTR) {
            return errno;
        }
        bytes += wrote > 0 ? wrote : 0;
        size -= wrote > 0 ? (size_t)wrote : 0;
    }
    return 0;
}

/* Takes the content to `fd`, or into the worker's block when there is no file. digest: NULL when only the node can
 * compare. *ret_errno: it cannot be written. */
static int take_content(struct pulling *p, struct crew_worker *w, struct target *place, uint64_t size,
                        const struct digest *digest, int *ret_errno) {
    struct file_digester digester;
    struct client_message m;
    file_digester_init(&digester, size);
    for (uint64_t taken = 0;;) {
        int rc = local_receive(&w->local, &m, NULL);
        if (rc != 0) {
            return rc;
        }
        if (m.kind == CLIENT_END) {
            bool matches = digest ? file_digester_matches(&digester, digest) : taken == size;
            return matches ? 0 : ERR_CORRUPT;
        }
        if (m.kind != CLIENT_DATA) {
            return local_refused(&w->local, &m);
        }
        if (m.u.data.size > size - taken || (place->fd < 0 && size > LOCAL_BLOCK)) {
            return local_broken(&w->local);
        }
        file_digester_add(&digester, m.u.data.bytes, m.u.data.size);
        if (place->fd >= 0) {
            *ret_errno = *ret_errno ? *ret_errno : write_all(place->fd, m.u.data.bytes, m.u.data.size);
        } else {
            memcpy(w->block + taken, m.u.data.bytes, m.u.data.size);
        }
        taken += m.u.data.size;
        progress_add(&p->progress, m.u.data.size);
    }
}

static int finish(struct pulling *p, struct crew_worker *w, struct target *place, const struct pull_job *j,
                  uint64_t size) {
    int error = 0;
    if (S_ISLNK(j->attributes.mode)) {
        char target[PATH_MAX];
        (void)snprintf(target, sizeof(target), "%.*s", (int)(size < PATH_MAX ? size : 0), (const char *)w->block);
        error = place_link(place, target, &j->attributes);
    } else {
        error = place_file_end(place, &j->attributes);
    }
    return error ? complain(p, j->below, error) : CLI_DONE;
}

static int get_file(struct pulling *p, struct crew_worker *w, struct target *place, const struct pull_job *j) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(j->name), .length = CLIENT_SIZE_UNKNOWN}};
    struct client_message head;
    struct digest digest;
    int error = place_open(place, p->root, j->below);
    error = error || S_ISLNK(j->attributes.mode) ? error : place_file_begin(place, &j->attributes);
    if (error) {
        return complain(p, j->below, error);
    }
    int rc = local_send(&w->local, &get);
    rc = rc < 0 ? rc : local_expect(&w->local, CLIENT_HEAD, &head, NULL);
    if (rc == 0) {
        memcpy(digest.bytes, head.u.head.digest, sizeof(digest.bytes));
        uint64_t size = head.u.head.size;
        rc = take_content(p, w, place, size, head.u.head.composed ? NULL : &digest, &error);
        if (rc == 0) {
            return error ? complain(p, j->below, error) : finish(p, w, place, j, size);
        }
    }
    if (rc == ERR_ABORTED) {
        return CLI_FAILED;
    }
    progress_clear(&p->progress);
    if (rc == ERR_CORRUPT && local_usable(&w->local)) {
        cli_error("get %s: what came is not what was stored, its digest differs: nothing was kept of it", j->name);
        return CLI_FAILED;
    }
    return local_complain(&w->local, rc);
}

static int work(void *ctx, struct crew_worker *w, void *job) {
    struct pulling *p = ctx;
    struct pull_job *j = job;
    struct target place;
    int exit_code = get_file(p, w, &place, j);
    place_close(&place);
    if (exit_code == CLI_DONE) {
        progress_add_file(&p->progress, j->size);
    }
    free(j);
    return exit_code;
}

/* ---- what there is to do ----------------------------------------------------------------------------------------- */

/* What is restored of it. A link is always restored as it was. */
static struct attributes attributes_of(const struct pulling *p, const struct known_file *k) {
    if (p->params->no_metadata && !S_ISLNK(k->mode)) {
        return (struct attributes){0};
    }
    return (struct attributes){.mode = k->mode, .changed_ns = k->changed_ns};
}

/* Whether it is here as it would be fetched. Where no time is restored, only the content can tell. */
static bool is_same(const struct pulling *p, const struct known_file *k, const char *below) {
    uint32_t mode = attributes_of(p, k).mode;
    struct stat st;
    if (!p->params->changed || fstatat(p->root, below, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    bool same_mode = mode == 0 ? S_ISREG(st.st_mode) : ((st.st_mode ^ mode) & (S_IFMT | PLACE_PERMISSIONS)) == 0;
    if (!same_mode || (S_ISREG(st.st_mode) && (uint64_t)st.st_size != k->size)) {
        return false;
    }
    if ((p->params->checksum || mode == 0) && S_ISREG(st.st_mode)) {
        char path[PATH_MAX];
        int size = snprintf(path, sizeof(path), "%s/%s", p->params->to, below);
        return size > 0 && (size_t)size < sizeof(path) && known_matches(k, path);
    }
    return k->changed_ns == (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec;
}

static void add_directory(struct pulling *p, const struct known_file *k, const char *below) {
    size_t size = strlen(below) + 1;
    struct pull_directory *d = calloc(1, sizeof(*d) + size);
    struct target place;
    CHECK(d);
    memcpy(d->below, below, size);
    d->attributes = attributes_of(p, k);
    d->next = p->directories;
    p->directories = d;
    int error = place_open(&place, p->root, below);
    error = error ? error : place_directory(&place);
    if (!error && d->attributes.mode != 0) {
        (void)place_unlock(place.parent, place.base); /* it gets its mode in the end */
    }
    place_close(&place);
    if (error) {
        (void)complain(p, below, error);
        p->refused++;
    }
}

/* False: there is no sense in going on. */
static bool take_name(struct pulling *p, const struct known_file *k) {
    size_t size = strlen(k->name) + 1, from = strlen(p->params->from);
    const char *below = strncmp(k->name, p->params->from, from) == 0 ? k->name + from : k->name;
    bool is_directory = below[0] != '\0' && below[strlen(below) - 1] == '/';
    if (below[0] == '\0') {
        p->top = attributes_of(p, k);
        if (p->made && S_ISDIR(p->top.mode)) {
            (void)fchmod(p->root, (p->top.mode & PLACE_PERMISSIONS) | S_IRWXU); /* as private as it will be */
        }
        return true;
    }
    if (!is_directory && is_same(p, k, below)) {
        p->same++;
        return true;
    }
    if (p->params->dry_run) {
        if (!is_directory) {
            format_planned("get", k->name);
        }
        return true;
    }
    if (is_directory) {
        add_directory(p, k, below);
        return true;
    }
    struct pull_job *j = calloc(1, sizeof(*j) + size);
    CHECK(j);
    memcpy(j->name, k->name, size);
    j->below = j->name + (below - k->name);
    j->attributes = attributes_of(p, k);
    j->size = k->size;
    return crew_give(&p->crew, j);
}

static void finish_directories(struct pulling *p) {
    while (p->directories) {
        struct pull_directory *d = p->directories;
        struct target place;
        int error = place_open(&place, p->root, d->below);
        error = error ? error : place_attributes(&place, &d->attributes);
        place_close(&place);
        if (error) {
            (void)complain(p, d->below, error);
            p->refused++;
        }
        p->directories = d->next;
        free(d);
    }
    int error = p->made && S_ISDIR(p->top.mode) ? place_restore(p->root, &p->top) : 0;
    if (error) {
        (void)complain(p, ".", error);
        p->refused++;
    }
}

/* ---- what has no name in the swarm ------------------------------------------------------------------------------ */

/* A directory goes when it is empty and no name is its. */
static void remove_unknown(struct pulling *p, const FTSENT *e, const char *below) {
    char name[PATH_MAX + CLIENT_NAME_MAX];
    bool is_directory = e->fts_info == FTS_DP;
    (void)snprintf(name, sizeof(name), "%s%s%s", p->params->from, below, is_directory ? "/" : "");
    if (below[0] == '\0' || known_find(&p->known, name) || !filter_takes(p->params->filter, below)) {
        return;
    }
    if (p->params->dry_run) {
        if (!is_directory) {
            format_planned("remove", e->fts_path);
        }
    } else if ((is_directory ? rmdir(e->fts_accpath) : unlink(e->fts_accpath)) == 0) {
        p->removed += !is_directory;
    } else if (errno != ENOTEMPTY && errno != EEXIST) {
        (void)complain(p, below, errno);
        p->refused++;
    }
}

/* A read-only directory is writable while the walk is in it: an earlier fetch may have made it so. */
static void unlock_meanwhile(const struct pulling *p, FTSENT *e, const char *below) {
    if (e->fts_info == FTS_D) {
        bool may = !p->params->dry_run && !p->params->no_metadata && below[0] != '\0' &&
                   filter_takes(p->params->filter, below);
        e->fts_number = may ? place_unlock(AT_FDCWD, e->fts_accpath) : -1;
    } else if ((e->fts_info == FTS_DP || e->fts_info == FTS_DNR) && e->fts_number >= 0) {
        (void)fchmodat(AT_FDCWD, e->fts_accpath, (mode_t)e->fts_number, AT_SYMLINK_NOFOLLOW);
    }
}

static bool is_unreadable(const FTSENT *e) {
    return (e->fts_info == FTS_DNR || e->fts_info == FTS_NS || e->fts_info == FTS_ERR) && e->fts_errno != ENOENT;
}

static void remove_all_unknown(struct pulling *p) {
    char to[PATH_MAX];
    (void)snprintf(to, sizeof(to), "%s", p->params->to);
    size_t size = strlen(to);
    while (size > 1 && to[size - 1] == '/') {
        to[--size] = '\0';
    }
    char *const roots[] = {to, NULL};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_COMFOLLOW, NULL);
    FTSENT *e;
    if (!tree) {
        (void)complain(p, ".", errno);
        p->refused++;
        return;
    }
    while ((e = fts_read(tree)) != NULL) {
        const char *below = e->fts_path + size;
        below += *below == '/';
        unlock_meanwhile(p, e, below);
        if (interrupt_came(p->interrupt_fd)) {
            (void)fts_set(tree, e, FTS_SKIP); /* the walk goes on upwards, to lock what it has unlocked */
        } else if (e->fts_info == FTS_DP || e->fts_info == FTS_F || e->fts_info == FTS_SL ||
                   e->fts_info == FTS_SLNONE) {
            remove_unknown(p, e, below);
        } else if (is_unreadable(e) && filter_takes(p->params->filter, below)) {
            (void)complain(p, below, e->fts_errno);
            p->refused++;
        }
    }
    (void)fts_close(tree);
}

static void tell(const struct pulling *p) {
    char bytes[FORMAT_SIZE_MAX];
    format_size(p->progress.files_bytes, bytes);
    printf("%llu fetched, %s", (unsigned long long)p->progress.files, bytes);
    if (p->params->changed) {
        printf("; %llu as they were", (unsigned long long)p->same);
    }
    if (p->removed > 0) {
        printf("; %llu removed", (unsigned long long)p->removed);
    }
    unsigned long long failed = p->refused + p->crew.failed;
    if (failed > 0) {
        printf("; %llu failed", failed);
    }
    puts(p->crew.gave_up != CLI_DONE ? "; the rest was not tried" : "");
}

/* An earlier fetch may have made the directory read-only. Returns what place_unlock does. */
static int unlock_root(const struct pulling *p) {
    const struct known_file *top = known_find(&p->known, p->params->from);
    bool has_mode = top && S_ISDIR(attributes_of(p, top).mode);
    return has_mode && !p->params->dry_run && !p->made ? place_unlock(p->root, ".") : -1;
}

static int run(struct pulling *p) {
    const struct known_file *k;
    int locked_mode = unlock_root(p);
    if (p->params->remove) {
        remove_all_unknown(p);
    }
    crew_start(&p->crew, &(const struct crew_params){.command = p->params->command,
                                                     .dir = p->params->dir,
                                                     .interrupt_fd = p->interrupt_fd,
                                                     .work = work,
                                                     .drop = free,
                                                     .ctx = p});
    while (!interrupt_came(p->interrupt_fd) && (k = known_take(&p->known, NULL)) != NULL && take_name(p, k)) {
    }
    int exit_code = crew_end(&p->crew);
    finish_directories(p);
    if (locked_mode >= 0) {
        (void)fchmod(p->root, (mode_t)locked_mode);
    }
    progress_clear(&p->progress);
    if (!p->params->dry_run) {
        (void)syncfs(p->root);
        tell(p);
    }
    return exit_code == CLI_DONE && p->refused > 0 ? CLI_FAILED : exit_code;
}

int pull_run(const struct pull_params *params) {
    struct pulling *p = calloc(1, sizeof(*p));
    struct interrupt interrupt;
    CHECK(p);
    p->params = params;
    int exit_code = known_read(&p->known, params->command, params->dir, params->from, params->filter);
    if (exit_code == CLI_DONE && !p->known.files) {
        cli_error("%s: there is nothing below '%s': see 'shoal ls'", params->command, params->from);
        exit_code = CLI_NOT_FOUND;
    }
    if (exit_code == CLI_DONE) {
        p->made = !params->dry_run && mkdir(params->to, 0777) == 0;
        p->root = open(params->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (p->root < 0 && !(params->dry_run && errno == ENOENT)) {
            cli_error("%s: %s", params->to, strerror(errno));
            exit_code = CLI_FAILED;
        } else {
            interrupt_open(&interrupt);
            progress_init(&p->progress, params->from, PROGRESS_SIZE_UNKNOWN);
            p->interrupt_fd = interrupt.fd;
            exit_code = run(p);
            close(p->root);
            known_release(&p->known);
            interrupt_close(&interrupt);
        }
    }
    known_release(&p->known);
    free(p);
    return exit_code == CLI_DONE ? cli_finish_output() : exit_code;
}
