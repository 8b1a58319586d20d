/* A listing: the names of a bucket lie in NAME_SHARDS ordered streams; a page is their merge. Each stream is asked for
 * its likely part of the page; where one runs dry before the page is full, the merge waits until that one has given
 * more. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/internal.h"

#define LIST_LIMIT_MAX 500
#define SPREAD 8 /* names that a stream is asked for beyond one and a half times its part: hardly any needs more */

struct list_stream {
    struct list *list;
    uint8_t *answer;
    struct page_reader page;
    struct list_entry head; /* when there is none, still the one before */
    bool has_head;
};

struct list {
    struct files *files;
    TAILQ_ENTRY(list) link;
    struct timer timer;
    struct name bucket; /* key: the prefix */
    bool past;          /* kept versions, instead of what lies under the names */
    bool with_times;
    uint32_t limit, open;
    struct list_stream streams[NAME_SHARDS];
    struct files_entry *entries; /* of the page, so far */
    uint32_t count;
    struct files_result result;
    files_list_cb *done;
    void *ctx;
};

static void list_free(struct list *l) {
    TAILQ_REMOVE(&l->files->lists, l, link);
    timer_stop(l->files->params.timers, &l->timer);
    for (int i = 0; i < NAME_SHARDS; i++) {
        free(l->streams[i].answer);
    }
    free(l->entries);
    free(l);
}

static void list_report(struct list *l, bool more) {
    l->done(l->ctx, &l->result, l->entries, l->result.status ? 0 : l->count, more);
    list_free(l);
}

static void list_fire(struct timer *t) {
    list_report(CONTAINER(t, struct list, timer), false);
}

static void fail(struct list *l, int status) {
    if (!l->result.status) {
        files_fail(&l->result, status, "ls", l->bucket.bucket, l->bucket.bucket_size, NULL);
    }
}

static int compare(const struct list *l, const struct list_entry *a, const struct list_entry *b) {
    return l->past ? name_past_order(a->key, a->key_size, b->key, b->key_size)
                   : name_key_order(a->key, a->key_size, b->key, b->key_size);
}

static int advance(struct list_stream *s) {
    int rc = page_list_next(&s->page, &s->head);
    s->has_head = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static void to_entry(const struct list *l, const struct list_entry *from, struct files_entry *out) {
    struct name n = l->bucket;
    memcpy(n.key, from->key, from->key_size);
    n.key[from->key_size] = 0;
    n.key_size = from->key_size;
    out->name_size = name_text(&n, out->name);
    out->version = from->version;
    out->size = from->size;
    out->modified_ms = from->modified_ms;
    out->digest = from->digest;
    out->ended_ms = from->ended_ms;
    out->attributes =
        (struct attributes){.mode = from->attributes.mode,
                            .changed_ns = from->attributes.changed_ns,
                            .system = {.flags = from->attributes.system.flags, .lock = from->attributes.system.lock}};
}

static bool is_dry(const struct list_stream *s) {
    return !s->has_head && s->page.more;
}

/* The next smallest; NULL when there is none. */
static struct list_stream *smallest(struct list *l) {
    struct list_stream *found = NULL;
    for (int i = 0; i < NAME_SHARDS; i++) {
        struct list_stream *s = &l->streams[i];
        if (s->has_head && (!found || compare(l, &s->head, &found->head) < 0)) {
            found = s;
        }
    }
    return found;
}

static void listed(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size);

static void ask_stream(struct list *l, struct list_stream *s, const char *after, size_t after_size,
                       const struct version *version) {
    struct groups *g = l->files->params.groups;
    struct query q = {.kind = l->with_times ? QUERY_PAST_TIMES
                              : l->past     ? QUERY_PAST
                                            : QUERY_LIST,
                      .name = l->bucket,
                      .version = *version};
    q.shard = (unsigned)(s - l->streams);
    q.limit = (l->limit - l->count) * 3 / 2 / NAME_SHARDS + SPREAD;
    memcpy(q.after, after, after_size);
    q.after_size = after_size;
    l->open++;
    groups_query(g, groups_of(g, name_shard_position(l->bucket.bucket, l->bucket.bucket_size, q.shard)), &q,
                 FILES_TIMEOUT_MS, listed, s);
}

/* Whether some must be waited for: what comes next may be among what they have not given yet. */
static bool ask_dry(struct list *l) {
    bool any = false;
    for (int i = 0; i < NAME_SHARDS; i++) {
        struct list_stream *s = &l->streams[i];
        if (is_dry(s)) {
            any = true;
            ask_stream(l, s, s->head.key, s->head.key_size, &s->head.version);
        }
    }
    return any;
}

static void merge(struct list *l) {
    int rc = 0;
    while (!rc && l->count < l->limit) {
        if (ask_dry(l)) {
            return;
        }
        struct list_stream *s = smallest(l);
        if (!s) {
            break;
        }
        to_entry(l, &s->head, &l->entries[l->count++]);
        rc = advance(s);
    }
    if (rc) {
        fail(l, rc);
    }
    bool more = false;
    for (int i = 0; i < NAME_SHARDS; i++) {
        more = more || l->streams[i].has_head || l->streams[i].page.more;
    }
    list_report(l, more);
}

static int take_answer(struct list_stream *s, const uint8_t *result, size_t size) {
    free(s->answer);
    s->answer = malloc(size ? size : 1);
    CHECK(s->answer);
    memcpy(s->answer, result, size);
    int rc = page_open(s->answer, size, &s->page);
    rc = rc ? rc : advance(s);
    return rc == 0 && is_dry(s) ? ERR_PROTOCOL : rc; /* more, but nothing of it */
}

static void listed(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct list_stream *s = ctx;
    struct list *l = s->list;
    (void)config;
    int rc = status ? status : take_answer(s, result, size);
    if (rc) {
        fail(l, rc);
    }
    if (--l->open > 0) {
        return;
    }
    if (l->result.status) {
        list_report(l, false);
    } else {
        merge(l);
    }
}

/* "" or no slash: bucket default and a prefix of its keys; otherwise bucket/prefix. */
static int parse_prefix(const char *prefix, size_t size, struct name *out) {
    const char *slash = memchr(prefix, '/', size);
    size_t bucket_size = slash ? (size_t)(slash - prefix) : strlen("default");
    const char *bucket = slash ? prefix : "default";
    const char *key = slash ? slash + 1 : prefix;
    size_t key_size = size - (size_t)(key - prefix);
    if (bucket_size == 0 || bucket_size > NAME_BUCKET_MAX || key_size > NAME_KEY_MAX) {
        return ERR_INVALID;
    }
    *out = (struct name){.bucket_size = bucket_size, .key_size = key_size};
    memcpy(out->bucket, bucket, bucket_size);
    memcpy(out->key, key, key_size);
    /* A whole name is checked as a name; an empty prefix stands for one with any key. */
    char text[NAME_TEXT_MAX + 1];
    struct name parsed;
    memcpy(text, bucket, bucket_size);
    text[bucket_size] = '/';
    memcpy(text + bucket_size + 1, key_size ? key : "x", key_size ? key_size : 1);
    return name_parse(text, bucket_size + 1 + (key_size ? key_size : 1), &parsed);
}

void files_list(struct files *f, const struct files_list_params *params) {
    struct list *l = calloc(1, sizeof(*l));
    struct name from = {0};
    CHECK(l);
    l->files = f;
    l->timer.fire = list_fire;
    l->limit = params->limit == 0 || params->limit > LIST_LIMIT_MAX ? LIST_LIMIT_MAX : params->limit;
    l->past = params->past;
    l->with_times = params->past && params->with_times;
    l->done = params->done;
    l->ctx = params->ctx;
    l->entries = calloc(l->limit, sizeof(*l->entries));
    CHECK(l->entries);
    TAILQ_INSERT_TAIL(&f->lists, l, link);
    int rc = parse_prefix(params->prefix, params->prefix_size, &l->bucket);
    rc = rc || params->after_size == 0 ? rc : name_parse(params->after, params->after_size, &from);
    if (rc) {
        files_fail(&l->result, rc, "ls", params->prefix, params->prefix_size,
                   "invalid prefix: use '', KEY... or BUCKET/KEY..., with a bucket name from [a-z0-9.-]");
        timer_start(f->params.timers, &l->timer, clock_now_ms(f->params.clock));
    } else {
        for (int i = 0; i < NAME_SHARDS; i++) {
            l->streams[i].list = l;
            ask_stream(l, &l->streams[i], from.key, from.key_size, &params->after_version);
        }
    }
}

void list_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->lists)) {
        list_free(TAILQ_FIRST(&f->lists));
    }
}
