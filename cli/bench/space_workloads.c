/* What the benchmark asks of spaces: a number that is added to, two that change together, a lock that is taken and
 * given back, leases, watches. Each key of the run is a space of its own, unless fewer spaces are asked for. */
#include <string.h>

#include "cli/bench/internal.h"
#include "cli/spaces.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define REQUEST_MAX 4096
#define LEASE_MS 60000
#define LEASED "leased/"
#define WHO "some-host, process 12345"

struct space_name {
    char text[BENCH_PREFIX_SIZE + BENCH_DIGITS + 1];
};

static struct space_text name_of(const struct bench *b, uint32_t key, struct space_name *n) {
    key = b->params->spaces ? key % b->params->spaces : key;
    int size = snprintf(n->text, sizeof(n->text), "%s%0*u", b->result->prefix, BENCH_DIGITS, (unsigned)key);
    return (struct space_text){n->text, (size_t)size};
}

/* Of a key within its space. */
static struct space_text key_of(const struct bench *b, const char *prefix, uint32_t key, struct space_name *n) {
    int size = snprintf(n->text, sizeof(n->text), b->params->spaces ? "%sn%u" : "%sn", prefix, (unsigned)key);
    return (struct space_text){n->text, (size_t)size};
}

static uint32_t index_of(const struct bench_client *c) {
    return (uint32_t)(c - c->bench->clients);
}

static uint64_t as_lease_ms(uint64_t ns) {
    uint64_t ms = ns / BENCH_NS_PER_MS;
    return ms < LEASE_LEAST_MS ? LEASE_LEAST_MS : ms < LEASE_MOST_MS ? ms : LEASE_MOST_MS;
}

static struct space_step add(const struct bench *b, uint32_t key, int64_t by, struct space_name *n) {
    return (struct space_step){.when = SPACE_THEN,
                               .kind = SPACE_ADD,
                               .keys.key = key_of(b, "", key, n),
                               .add = by,
                               .least = INT64_MIN,
                               .most = INT64_MAX};
}

static void say(struct bench_client *c, const struct client_message *m, const struct buf *data) {
    const struct client_message more = {.kind = CLIENT_DATA, .u.data = {data->bytes, data->size}};
    client_ask(&c->side, m, &c->request);
    client_ask(&c->side, &more, &c->request);
    client_ask(&c->side, &(const struct client_message){.kind = CLIENT_END}, &c->request);
}

static void transact(struct bench_client *c, const struct space_step *steps, uint32_t count) {
    struct space_name name;
    struct buf data;
    buf_init(&data, REQUEST_MAX);
    space_steps_encode(steps, count, &data);
    say(c, &(const struct client_message){.kind = CLIENT_TRANSACT, .u.space.name = name_of(c->bench, c->key, &name)},
        &data);
    buf_release(&data);
}

static void ask_to_add(struct bench_client *c) {
    struct space_name key;
    const struct space_step one = add(c->bench, c->key, 1, &key);
    transact(c, &one, 1);
}

static void commit(struct bench_client *c, uint32_t other, const struct space_step both[2]) {
    const struct bench *b = c->bench;
    struct client_part parts[2];
    struct space_name names[2];
    struct buf data, steps[2];
    buf_init(&data, REQUEST_MAX);
    for (int i = 0; i < 2; i++) {
        struct space_text name = name_of(b, i == 0 ? c->key : other, &names[i]);
        buf_init(&steps[i], REQUEST_MAX);
        space_steps_encode(&both[i], 1, &steps[i]);
        parts[i] = (struct client_part){
            .kind = CLIENT_PART_SPACE, .name = {name.bytes, name.size}, .bytes = {steps[i].bytes, steps[i].size}};
    }
    client_parts_encode(parts, 2, &data);
    say(c, &(const struct client_message){.kind = CLIENT_COMMIT}, &data);
    buf_release(&data);
    buf_release(&steps[0]);
    buf_release(&steps[1]);
}

/* From one number to another. */
static void transfer(struct bench_client *c) {
    const struct bench *b = c->bench;
    struct space_name keys[2];
    uint32_t other = (c->key + 1 + (uint32_t)(bench_random(c->bench) % (b->params->keys - 1))) % b->params->keys;
    if (b->params->own_keys) {
        other = 2 * index_of(c) + 2;
        c->key = bench_random(c->bench) % 100 < b->params->conflict_percent ? 0 : other - 1;
    }
    const struct space_step both[] = {add(b, c->key, -1, &keys[0]), add(b, other, 1, &keys[1])};
    if (b->params->spaces && c->key % b->params->spaces == other % b->params->spaces) {
        transact(c, both, 2);
    } else {
        commit(c, other, both);
    }
}

/* ---- a lock ------------------------------------------------------------------------------------------------------ */

/* The lease is as long as anybody waits: then the place of one who has given up goes, too. */
static void join(struct bench_client *c) {
    struct lock_joining j;
    lock_joining_init(&j, WHO, false, bench_random(c->bench), as_lease_ms(c->bench->params->timeout_ns));
    transact(c, j.steps, LOCK_JOIN_STEPS);
}

static void look(struct bench_client *c) {
    struct space_name name;
    char last[LOCK_KEY_SIZE];
    if (!c->more) {
        c->before[0] = '\0';
    }
    const struct client_message m = {.kind = CLIENT_KEYS,
                                     .u.space = {.name = name_of(c->bench, c->key, &name),
                                                 .keys = lock_keys_up_to(c->token, last),
                                                 .after = space_text_of(c->before),
                                                 .revision = c->more ? c->revision : 0,
                                                 .limit = SPACES_PAGE}};
    client_ask(&c->side, &m, &c->request);
}

/* One who leaves the line wakes one. */
static void wait_for_turn(struct bench_client *c) {
    struct space_name name;
    const struct client_message m = {.kind = CLIENT_WATCH,
                                     .u.space = {.name = name_of(c->bench, c->key, &name),
                                                 .keys.key = {c->before, strlen(c->before)},
                                                 .revision = c->revision}};
    client_ask(&c->side, &m, &c->request);
}

/* A hand-over lasts from when the holder gives the lock back until one who was waiting knows that he has it. */
static void give_back(struct bench_client *c) {
    struct bench *b = c->bench;
    if (b->params->mode == BENCH_HANDOVER && b->phase == BENCH_MEASURING && b->released_ns[c->key] > c->call_ns) {
        histogram_add(&b->result->latency, b->now_ns - b->released_ns[c->key]);
        b->result->operations++;
    }
    b->released_ns[c->key] = b->now_ns;
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_RELEASE, .keys.span = SPACE_PREFIX, .number = c->token};
    transact(c, &step, 1);
}

static void ask_for_lock(struct bench_client *c) {
    static void (*const parts[])(struct bench_client *) = {
        [BENCH_JOINS] = join, [BENCH_LOOKS] = look, [BENCH_WAITS] = wait_for_turn, [BENCH_LEAVES] = give_back};
    c->key = index_of(c) % c->bench->params->keys;
    parts[c->part](c);
}

static void take_line(struct bench_client *c, const struct space_answer *a) {
    struct space_row row;
    c->revision = a->revision;
    c->more = c->part == BENCH_LOOKS && a->more;
    c->told = c->told || (c->part == BENCH_WAITS && a->held);
    if (c->part == BENCH_JOINS) {
        c->token = a->revision;
        c->first = lock_was_empty(&c->rows);
    }
    while (rows_next(&c->rows, &row) == 0) {
        c->told = c->told || (c->part == BENCH_WAITS && row.version == 0);
        if (c->part == BENCH_LOOKS && row.created != c->token && row.key.size < sizeof(c->before)) {
            memcpy(c->before, row.key.bytes, row.key.size);
            c->before[row.key.size] = '\0';
        }
    }
}

/* ---- leases and watches ------------------------------------------------------------------------------------------ */

static void grant(struct bench_client *c, uint64_t lasts_ms) {
    struct space_name key;
    const struct space_step steps[] = {
        {.when = SPACE_THEN,
         .kind = SPACE_PUT,
         .keys.key = key_of(c->bench, LEASED, c->key, &key),
         .number = LEASE_NEW},
        {.when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = lasts_ms}};
    transact(c, steps, 2);
}

static void ask_for_lease(struct bench_client *c) {
    const struct bench *b = c->bench;
    struct space_name name;
    if (b->phase == BENCH_FILLING) {
        grant(c, b->params->every_ns ? as_lease_ms(SPACES_RENEWALS * b->params->every_ns) : LEASE_MS);
        return;
    }
    c->key = b->params->every_ns ? index_of(c) % b->params->keys : c->key;
    const struct client_message m = {.kind = CLIENT_RENEW,
                                     .u.space = {.name = name_of(b, c->key, &name), .lease = b->leases[c->key]}};
    client_ask(&c->side, &m, &c->request);
}

static void take_lease(struct bench_client *c, const struct space_answer *a) {
    c->bench->leases[c->key] = a->revision;
}

/* Leases last whole seconds, as those of etcd do; so all of them end within one second. */
static void grant_until_expiry(struct bench_client *c) {
    struct bench *b = c->bench;
    uint64_t left_ms = b->expiry_ns > b->now_ns ? (b->expiry_ns - b->now_ns) / BENCH_NS_PER_MS : 0;
    if (left_ms < LEASE_LEAST_MS) {
        (void)snprintf(b->result->error, sizeof(b->result->error),
                       "the leases were not granted in time; increase --seconds");
        b->fatal = ERR_TIMEOUT;
        left_ms = LEASE_LEAST_MS;
    }
    grant(c, (left_ms + 999) / 1000 * 1000);
}

/* The first client looks whether a lease is left, and the others write to the same space. */
static void ask_during_expiry(struct bench_client *c) {
    struct space_name name;
    if (c->bench->phase == BENCH_FILLING) {
        grant_until_expiry(c);
    } else if (index_of(c) > 0) {
        const struct space_step step = {
            .when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key_of(c->bench, "", c->key, &name)};
        transact(c, &step, 1);
    } else {
        const struct client_message m = {.kind = CLIENT_KEYS,
                                         .u.space = {.name = name_of(c->bench, 0, &name),
                                                     .keys = {.span = SPACE_PREFIX, .key = space_text_of(LEASED)},
                                                     .limit = 1}};
        client_ask(&c->side, &m, &c->request);
    }
}

static void take_leased(struct bench_client *c, const struct space_answer *a) {
    c->bench->expired |= c->bench->phase == BENCH_MEASURING && index_of(c) == 0 && c->rows.left == 0 && !a->more;
}

/* The first client writes the time, the others are told it. */
static void ask_for_news(struct bench_client *c) {
    struct space_name name;
    uint8_t now[sizeof(uint64_t)];
    c->key = c->bench->params->spaces ? index_of(c) : 0;
    c->watches = c != c->bench->clients;
    if (c->watches) {
        const struct client_message m = {
            .kind = CLIENT_WATCH, .u.space = {.name = name_of(c->bench, c->key, &name), .keys.span = SPACE_PREFIX}};
        client_ask(&c->side, &m, &c->request);
        return;
    }
    put_u64(now, bench_clock_ns());
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = {"n", 1}, .value = {now, sizeof(now)}};
    transact(c, &step, 1);
}

static void take_news(struct bench_client *c, const struct space_answer *a) {
    struct bench *b = c->bench;
    struct space_row row;
    b->filled += b->phase == BENCH_FILLING && a->held;
    while (rows_next(&c->rows, &row) == 0) {
        if (!a->held && b->phase == BENCH_MEASURING && row.value.size == sizeof(uint64_t)) {
            histogram_add(&b->result->latency, bench_clock_ns() - get_u64(row.value.bytes));
            b->result->operations++;
        }
    }
}

/* ---- any of them ------------------------------------------------------------------------------------------------- */

static void take_sum(struct bench_client *c, const struct space_answer *a) {
    struct space_row row;
    (void)a;
    c->sum = rows_next(&c->rows, &row) == 0 ? spaces_number(&row) : 0;
}

static const struct bench_recipe {
    void (*ask)(struct bench_client *c);
    void (*take)(struct bench_client *c, const struct space_answer *a);
} recipes[BENCH_MODES] = {
    [BENCH_COUNTER] = {ask_to_add, take_sum},         [BENCH_TXN] = {transfer, take_sum},
    [BENCH_LOCK] = {ask_for_lock, take_line},         [BENCH_LEASE] = {ask_for_lease, take_lease},
    [BENCH_WATCH] = {ask_for_news, take_news},        [BENCH_HANDOVER] = {ask_for_lock, take_line},
    [BENCH_EXPIRY] = {ask_during_expiry, take_leased}};

void bench_space_take(struct bench_client *c, const struct client_message *m) {
    recipes[c->bench->params->mode].take(c, &m->u.answer);
}

bool bench_is_of_spaces(const struct bench *b) {
    return b->params->mode >= BENCH_COUNTER;
}

void bench_space_ask(struct bench_client *c) {
    if (c->request.limit == 0) {
        buf_init(&c->request, REQUEST_MAX);
    }
    buf_clear(&c->request);
    recipes[c->bench->params->mode].ask(c);
    CHECK(c->request.error == 0);
}

bool bench_space_goes_on(struct bench_client *c) {
    if (recipes[c->bench->params->mode].ask != ask_for_lock || c->status != 0 || c->part == BENCH_LEAVES) {
        c->part = BENCH_JOINS;
        return false;
    }
    if (c->part == BENCH_LOOKS && !c->more) {
        c->part = c->before[0] != '\0' ? BENCH_WAITS : BENCH_LEAVES;
    } else {
        c->part = c->first ? BENCH_LEAVES : BENCH_LOOKS;
    }
    return true;
}
