/* The operations of each mode of the benchmark. Each key of a run is a file or a space of its own, unless the user asks
 * for fewer spaces. */
#include <stdlib.h>
#include <string.h>

#include "cli/cmd/bench/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/base/time_units.h"

#define LEASE_MS 60000
#define LEASED "leased/"
#define HOLDER "some-host, process 12345"
#define STAMP_CLIENT_OFFSET 4 /* after the key */
#define STAMP_SERIAL_OFFSET 8

struct bench_name {
    char text[BENCH_PREFIX_SIZE + sizeof("4294967295")];
};

static const char *name_of(const struct bench *b, uint32_t key, struct bench_name *name) {
    if (b->params->spaces) {
        key = key % b->params->spaces;
    }
    (void)snprintf(name->text, sizeof(name->text), "%s%0*u", b->result->prefix, BENCH_DIGITS, (unsigned)key);
    return name->text;
}

/* The name of a key within its space. */
static const char *key_of(const struct bench *b, const char *prefix, uint32_t key, struct bench_name *name) {
    (void)snprintf(name->text, sizeof(name->text), b->params->spaces ? "%sn%u" : "%sn", prefix, (unsigned)key);
    return name->text;
}

static uint64_t as_lease_ms(uint64_t ns) {
    uint64_t ms = ns / NS_PER_MS;
    if (ms < SHOAL_TTL_MIN_MS) {
        return SHOAL_TTL_MIN_MS;
    }
    return MIN(ms, SHOAL_TTL_MAX_MS);
}

static int await_end(struct bench_client *c) {
    return shoal_wait(c->op);
}

/* ---- files ------------------------------------------------------------------------------------------------------ */

static struct shoal_op *start_file(struct bench_client *c, struct shoal *shoal) {
    struct bench *b = c->bench;
    struct bench_name name;
    c->got = 0;
    if (!c->writes) {
        return shoal_get(shoal, name_of(b, c->key, &name), NULL);
    }
    put_u32(c->stamp, c->key);
    put_u32(c->stamp + STAMP_CLIENT_OFFSET, bench_client_index(c));
    put_u64(c->stamp + STAMP_SERIAL_OFFSET, c->stamps);
    c->stamps++;
    memcpy(b->content, c->stamp, BENCH_STAMP_SIZE);
    return shoal_put_bytes(shoal, name_of(b, c->key, &name), b->content, b->params->size, NULL);
}

/* Whether the bytes so far are those of a file that this run wrote under this name. */
static bool take_content(struct bench_client *c, const uint8_t *bytes, size_t size) {
    const struct bench *b = c->bench;
    if (size > b->params->size - c->got) {
        return false;
    }
    size_t stamp = c->got < BENCH_STAMP_SIZE ? BENCH_STAMP_SIZE - c->got : 0;
    stamp = MIN(stamp, size);
    memcpy(c->stamp + (stamp > 0 ? c->got : 0), bytes, stamp);
    bool matches = memcmp(bytes + stamp, b->content + c->got + stamp, size - stamp) == 0;
    c->got += size;
    return matches && (c->got < BENCH_STAMP_SIZE || get_u32(c->stamp) == c->key);
}

static int advance_file(struct bench_client *c) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    if (c->writes) {
        return shoal_wait(c->op);
    }
    do {
        rc = shoal_read(c->op, &bytes, &size);
    } while (rc == 0 && take_content(c, bytes, size));
    if (rc == 0 || (rc == SHOAL_DONE && c->got != c->bench->params->size)) {
        bench_abort(c->bench, SHOAL_ERR_CORRUPT, "a read returned data that was never written under that name");
    }
    return rc;
}

/* ---- counters and transactions ---------------------------------------------------------------------------------- */

static struct shoal_step add(const struct bench *b, uint32_t key, int64_t by, struct bench_name names[2]) {
    return (struct shoal_step){
        .kind = SHOAL_STEP_ADD, .space = name_of(b, key, &names[0]), .key = key_of(b, "", key, &names[1]), .add = by};
}

static struct shoal_op *start_counter(struct bench_client *c, struct shoal *shoal) {
    struct bench_name names[2];
    const struct shoal_step one = add(c->bench, c->key, 1, names);
    return shoal_txn(shoal, one.space, &one, 1, NULL);
}

static int advance_counter(struct bench_client *c) {
    const struct shoal_txn_result *result;
    const struct shoal_key *key;
    c->sum = 0;
    int rc = shoal_txn_result(c->op, &result);
    if (rc != 0) {
        return rc;
    }
    rc = shoal_key_next(c->op, &key);
    if (rc != 0) {
        return rc;
    }
    c->sum = strtoull(key->value, NULL, 10);
    return 0;
}

static struct shoal_op *start_transfer(struct bench_client *c, struct shoal *shoal) {
    struct bench *b = c->bench;
    struct bench_name names[4];
    uint32_t other = (c->key + 1 + (uint32_t)(bench_random(b) % (b->params->keys - 1))) % b->params->keys;
    if (b->params->own_keys) {
        other = 2 * bench_client_index(c) + 2;
        const bool conflicts = bench_random(b) % 100 < b->params->conflict_percent;
        c->key = conflicts ? 0 : other - 1;
    }
    const struct shoal_step both[] = {add(b, c->key, -1, names), add(b, other, 1, names + 2)};
    return shoal_txn(shoal, NULL, both, 2, NULL);
}

/* ---- locks ------------------------------------------------------------------------------------------------------ */

static struct shoal_op *start_lock(struct bench_client *c, struct shoal *shoal) {
    const struct bench *b = c->bench;
    struct bench_name name;
    c->key = bench_client_index(c) % b->params->keys;
    c->releases = false;
    return shoal_lock(
        shoal, name_of(b, c->key, &name), SHOAL_FOREVER,
        SHOAL_OPTIONS(shoal_lock_options, .ttl_ms = as_lease_ms(b->params->timeout_ns), .holder = HOLDER));
}

/* A handover lasts from the holder's release until a client that was waiting knows that it has the lock. */
static int advance_lock(struct bench_client *c) {
    struct bench *b = c->bench;
    const struct shoal_lease *lease;
    if (!c->releases) {
        const int rc = shoal_lease_state(c->op, &lease);
        if (rc != 0) {
            return rc;
        }
        if (b->params->mode == BENCH_HANDOVER && b->phase == BENCH_MEASURING && b->released_ns[c->key] > c->call_ns) {
            histogram_add(&b->result->latency, b->now_ns - b->released_ns[c->key]);
            b->result->operations++;
        }
        b->released_ns[c->key] = b->now_ns;
        c->releases = true;
    }
    return shoal_unlock(c->op);
}

/* ---- leases ----------------------------------------------------------------------------------------------------- */

static struct shoal_op *grant(struct bench_client *c, struct shoal *shoal, uint64_t ttl_ms) {
    struct bench_name name, key;
    return shoal_kv_put(shoal, name_of(c->bench, c->key, &name), key_of(c->bench, LEASED, c->key, &key), "", 0,
                        SHOAL_OPTIONS(shoal_write_options, .ttl_ms = ttl_ms));
}

static struct shoal_op *start_lease(struct bench_client *c, struct shoal *shoal) {
    const struct bench *b = c->bench;
    struct bench_name name;
    if (b->phase == BENCH_FILLING) {
        return grant(c, shoal, b->params->every_ns ? as_lease_ms(BENCH_RENEWALS * b->params->every_ns) : LEASE_MS);
    }
    if (b->params->every_ns) {
        c->key = bench_client_index(c) % b->params->keys;
    }
    return shoal_lease_renew(shoal, name_of(b, c->key, &name), b->leases[c->key]);
}

static int advance_lease(struct bench_client *c) {
    const struct shoal_txn_result *result;
    if (c->bench->phase != BENCH_FILLING) {
        return shoal_wait(c->op);
    }
    int rc = shoal_txn_result(c->op, &result);
    c->bench->leases[c->key] = rc == 0 ? result->revision : 0;
    return rc;
}

/* Leases last whole seconds, as those of etcd do, so all of them end within one second. */
static struct shoal_op *grant_until_expiry(struct bench_client *c, struct shoal *shoal) {
    struct bench *b = c->bench;
    uint64_t left_ms = b->expiry_ns > b->now_ns ? (b->expiry_ns - b->now_ns) / NS_PER_MS : 0;
    if (left_ms < SHOAL_TTL_MIN_MS) {
        bench_abort(b, SHOAL_ERR_TIMEOUT, "the leases were not granted in time; increase --seconds");
        left_ms = SHOAL_TTL_MIN_MS;
    }
    return grant(c, shoal, (left_ms + 999) / 1000 * 1000);
}

/* The first client checks whether a lease is left, and the others write to the same space. */
static struct shoal_op *start_expiry(struct bench_client *c, struct shoal *shoal) {
    struct bench_name name, key;
    if (c->bench->phase == BENCH_FILLING) {
        return grant_until_expiry(c, shoal);
    }
    name_of(c->bench, 0, &name);
    if (bench_client_index(c) > 0) {
        return shoal_kv_put(shoal, name.text, key_of(c->bench, "", c->key, &key), "", 0, NULL);
    }
    return shoal_kv_list(shoal, name.text, LEASED, NULL);
}

static int advance_expiry(struct bench_client *c) {
    const struct shoal_key *key;
    if (c->bench->phase == BENCH_FILLING || bench_client_index(c) > 0) {
        return shoal_wait(c->op);
    }
    int rc = shoal_key_next(c->op, &key);
    if (c->bench->phase == BENCH_MEASURING && rc == SHOAL_DONE) {
        c->bench->expired = true;
    }
    return rc;
}

/* ---- watches ---------------------------------------------------------------------------------------------------- */

/* The first client writes the time, and the others watch it. */
static struct shoal_op *start_watch(struct bench_client *c, struct shoal *shoal) {
    struct bench_name name;
    uint8_t now[sizeof(uint64_t)];
    c->key = c->bench->params->spaces ? bench_client_index(c) : 0;
    c->watches = bench_client_index(c) > 0;
    put_u64(now, bench_clock_ns());
    if (c->watches) {
        return shoal_watch(shoal, name_of(c->bench, c->key, &name), "", NULL);
    }
    return shoal_kv_put(shoal, name_of(c->bench, c->key, &name), "n", now, sizeof(now), NULL);
}

static int advance_watch(struct bench_client *c) {
    struct bench *b = c->bench;
    const struct shoal_watch_event *event;
    int rc;
    if (!c->watches) {
        return shoal_wait(c->op);
    }

    while ((rc = shoal_watch_next(c->op, &event)) == 0) {
        if (b->phase == BENCH_FILLING && event->kind == SHOAL_WATCH_RESET) {
            b->filled++;
        }
        const bool is_change = event->kind == SHOAL_WATCH_KEY && !event->listing;
        if (is_change && b->phase == BENCH_MEASURING && event->key->value_size == sizeof(uint64_t)) {
            histogram_add(&b->result->latency, bench_clock_ns() - get_u64((const uint8_t *)event->key->value));
            b->result->operations++;
        }
    }
    return rc;
}

const struct bench_workload *bench_workload(enum bench_mode mode) {
    static const struct bench_workload workloads[BENCH_MODES] = {
        [BENCH_WRITE] = {start_file, advance_file},    [BENCH_READ] = {start_file, advance_file},
        [BENCH_MIXED] = {start_file, advance_file},    [BENCH_COUNTER] = {start_counter, advance_counter},
        [BENCH_TXN] = {start_transfer, await_end},     [BENCH_LOCK] = {start_lock, advance_lock},
        [BENCH_LEASE] = {start_lease, advance_lease},  [BENCH_WATCH] = {start_watch, advance_watch},
        [BENCH_HANDOVER] = {start_lock, advance_lock}, [BENCH_EXPIRY] = {start_expiry, advance_expiry}};
    CHECK(mode < BENCH_MODES);
    return &workloads[mode];
}
