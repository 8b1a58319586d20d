/* The member table in memory: lookup by number or key, validation of rows, and state transitions. */
#include "dht/members.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "crypto/minmax.h"

#define STATES (MEMBER_GONE + 1)
#define BIT(state) (1U << (state))
#define ROWS_FIRST 16 /* initial capacity; doubled up to MEMBERS_MAX */

/* For each state, the states to which one committed change can lead. A change of another field keeps the state. */
static const unsigned step_allowed[STATES] = {
    [MEMBER_JOINING] = BIT(MEMBER_JOINING) | BIT(MEMBER_UP) | BIT(MEMBER_GONE),
    [MEMBER_UP] = BIT(MEMBER_UP) | BIT(MEMBER_DRAINING) | BIT(MEMBER_OUT) | BIT(MEMBER_GONE),
    [MEMBER_DRAINING] = BIT(MEMBER_DRAINING) | BIT(MEMBER_UP) | BIT(MEMBER_GONE),
    [MEMBER_OUT] = BIT(MEMBER_OUT) | BIT(MEMBER_UP) | BIT(MEMBER_GONE),
    [MEMBER_GONE] = 0,
};

/*
 * Lookups are far more frequent than changes, so the table is three sorted arrays with binary search. They cost 24
 * bytes a member and, unlike hash maps, have no worst case to defend against. Each row is a separate allocation, so its
 * address stays valid.
 */
struct members {
    uint64_t epoch;
    size_t count;
    size_t capacity;
    struct member **by_node;
    struct member **by_id;
    struct member **by_dh;
};

/* A search key is a struct member too, so that the three orders share one signature. */
typedef int (*member_order)(const struct member *a, const struct member *b);

static int order_node(const struct member *a, const struct member *b) {
    return (a->node > b->node) - (a->node < b->node);
}

static int order_id(const struct member *a, const struct member *b) {
    return memcmp(a->id, b->id, sizeof(a->id));
}

static int order_dh(const struct member *a, const struct member *b) {
    return memcmp(a->dh, b->dh, sizeof(a->dh));
}

/* Returns the index of the first row that is not before `key`, or `count` if there is none. */
static size_t lower_bound(struct member *const *rows, size_t count, const struct member *key, member_order order) {
    size_t low = 0;
    size_t high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (order(rows[middle], key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    CHECK(low <= count);
    return low;
}

static struct member *find(struct member *const *rows, size_t count, const struct member *key, member_order order) {
    size_t at = lower_bound(rows, count, key, order);
    if (at >= count || order(rows[at], key) != 0) {
        return NULL;
    }
    return rows[at];
}

static void insert(struct member **rows, size_t count, struct member *row, member_order order) {
    size_t at = lower_bound(rows, count, row, order);
    CHECK(at == count || order(rows[at], row) != 0);
    memmove(rows + at + 1, rows + at, (count - at) * sizeof(struct member *));
    rows[at] = row;
}

int members_new(struct members **ret_members) {
    CHECK(ret_members);
    struct members *m = calloc(1, sizeof(*m));
    if (!m) {
        return ERR_NOMEM;
    }
    *ret_members = m;
    return 0;
}

void members_free(struct members *m) {
    if (!m) {
        return;
    }
    CHECK(m->count <= m->capacity);
    for (size_t i = 0; i < m->count; i++) {
        free(m->by_node[i]);
    }
    free(m->by_node);
    free(m->by_id);
    free(m->by_dh);
    free(m);
}

uint64_t members_epoch(const struct members *m) {
    CHECK(m);
    return m->epoch;
}

size_t members_count(const struct members *m) {
    CHECK(m);
    return m->count;
}

const struct member *members_at(const struct members *m, size_t i) {
    CHECK(m);
    CHECK(i < m->count);
    return m->by_node[i];
}

const struct member *members_find(const struct members *m, uint32_t node) {
    CHECK(m);
    struct member key = {.node = node};
    return find(m->by_node, m->count, &key, order_node);
}

const struct member *members_find_id(const struct members *m, const uint8_t id[32]) {
    CHECK(m);
    CHECK(id);
    struct member key = {.node = 0};
    memcpy(key.id, id, sizeof(key.id));
    return find(m->by_id, m->count, &key, order_id);
}

const struct member *members_find_dh(const struct members *m, const uint8_t dh[32]) {
    CHECK(m);
    CHECK(dh);
    struct member key = {.node = 0};
    memcpy(key.dh, dh, sizeof(key.dh));
    return find(m->by_dh, m->count, &key, order_dh);
}

struct replica_setting members_replicas(const struct members *m, uint32_t founded) {
    CHECK(m);
    struct replica_setting latest = {.count = founded};
    for (size_t i = 0; i < m->count; i++) {
        if (m->by_node[i]->replicas.epoch > latest.epoch) {
            latest = m->by_node[i]->replicas;
        }
    }
    return latest;
}

void rescue_setting_merge(struct rescue_setting *into, struct rescue_setting other) {
    if (other.begun > into->begun) {
        into->epoch = other.epoch; /* A consent holds for one era only. */
    }
    into->begun = MAX(into->begun, other.begun);
    into->ended = MAX(into->ended, other.ended);
}

struct rescue_setting members_rescue(const struct members *m) {
    CHECK(m);
    struct rescue_setting latest = {0};
    for (size_t i = 0; i < m->count; i++) {
        rescue_setting_merge(&latest, m->by_node[i]->rescue);
    }
    return latest;
}

bool members_tight_bounds(const struct members *m) {
    CHECK(m);
    for (size_t i = 0; i < m->count; i++) {
        if (m->by_node[i]->tight_bounds) {
            return true;
        }
    }
    return false;
}

static bool state_known(enum member_state s) {
    return (unsigned)s < STATES;
}

bool member_transition_allowed(enum member_state from, enum member_state to) {
    CHECK(state_known(from));
    CHECK(state_known(to));
    return (step_allowed[from] & BIT(to)) != 0;
}

/* A node that was down receives only the latest state, so its copy may skip several transitions. */
static bool state_reachable(enum member_state from, enum member_state to) {
    unsigned reached = step_allowed[from];
    for (unsigned round = 0; round < STATES; round++) {
        for (unsigned s = 0; s < STATES; s++) {
            if (reached & BIT(s)) {
                reached |= step_allowed[s];
            }
        }
    }
    CHECK((reached & step_allowed[from]) == step_allowed[from]);
    return (reached & BIT(to)) != 0;
}

bool member_serves(const struct member *row) {
    CHECK(row);
    CHECK(state_known(row->state));
    return row->state == MEMBER_UP;
}

bool member_keeps_data(const struct member *row) {
    return member_serves(row) && row->role != MEMBER_WITNESS;
}

uint64_t member_space(const struct member *row) {
    return row->fit.space > 0 ? MIN(row->fit.space, row->capacity) : row->capacity;
}

bool member_fit_equal(struct member_fit a, struct member_fit b) {
    return a.space == b.space && a.is_limited == b.is_limited && a.arcs_max == b.arcs_max &&
           a.keeps_metadata == b.keeps_metadata && a.host_strength == b.host_strength &&
           a.zone_strength == b.zone_strength && a.swarm_bytes == b.swarm_bytes;
}

/* It depends only on an id, so the member's arcs survive a change of its address, zone or number. */
uint64_t member_seed(const struct member *row) {
    struct digest digest;
    if (row->seed != 0) {
        return row->seed;
    }
    digest_of(row->id, sizeof(row->id), &digest);
    return ring_position(&digest);
}

bool members_any_is_out(const struct members *m) {
    for (size_t i = 0; i < members_count(m); i++) {
        if (members_at(m, i)->state == MEMBER_OUT) {
            return true;
        }
    }
    return false;
}

bool members_share_host(const struct member *a, const struct member *b) {
    return a->host[0] != '\0' && strcmp(a->host, b->host) == 0;
}

bool members_in_domain(const struct members *m, struct member_domain domain, uint32_t node) {
    if (node == domain.node) {
        return true;
    }
    if (domain.kind == DOMAIN_NODE || !m) {
        return false;
    }
    const struct member *a = members_find(m, domain.node);
    const struct member *b = members_find(m, node);
    if (!a || !b) {
        return false;
    }
    if (domain.kind == DOMAIN_HOST) {
        return members_share_host(a, b);
    }
    return strcmp(a->zone, b->zone) == 0;
}

const char *member_state_name(enum member_state s) {
    static const char *const names[STATES] = {
        [MEMBER_JOINING] = "joining", [MEMBER_UP] = "up",     [MEMBER_DRAINING] = "draining",
        [MEMBER_OUT] = "out",         [MEMBER_GONE] = "gone",
    };
    CHECK(state_known(s));
    CHECK(names[s]);
    return names[s];
}

const char *member_role_name(enum member_role role) {
    static const char *const names[MEMBER_ROLES] = {
        [MEMBER_STEADY] = "steady", [MEMBER_PART_TIME] = "part-time", [MEMBER_WITNESS] = "witness"};
    CHECK((unsigned)role < MEMBER_ROLES);
    return names[role];
}

int member_role_parse(const char *name, enum member_role *ret_role) {
    if (strcasecmp(name, "parttime") == 0 || strcasecmp(name, "part_time") == 0) {
        name = member_role_name(MEMBER_PART_TIME);
    }
    for (enum member_role role = MEMBER_STEADY; role < MEMBER_ROLES; role++) {
        if (strcasecmp(name, member_role_name(role)) == 0) {
            *ret_role = role;
            return 0;
        }
    }
    return ERR_INVALID;
}

/* Text must be terminated and hold only ASCII from `first` to '~', because it appears in logs and terminals. */
static bool text_ok(const char *text, size_t size, char first) {
    size_t length = strnlen(text, size);
    if (length == size) {
        return false;
    }
    for (size_t i = 0; i < length; i++) {
        if (text[i] < first || text[i] > '~') {
            return false;
        }
    }
    return true;
}

bool member_name_valid(const char name[MEMBER_NAME_SIZE]) {
    if (!text_ok(name, MEMBER_NAME_SIZE, '!')) {
        return false;
    }
    const bool is_number = name[strspn(name, "0123456789")] == '\0';
    return !is_number && !strchr(name, '=');
}

static bool key_present(const uint8_t key[32]) {
    uint8_t any = 0;
    for (size_t i = 0; i < 32; i++) {
        any |= key[i];
    }
    return any != 0;
}

bool member_behind_nat(const struct member *row) {
    return strcmp(row->addr, MEMBER_ADDR_NONE) == 0;
}

int member_check(const struct member *row) {
    CHECK(row);
    if (row->node == 0 || !state_known(row->state) || (unsigned)row->role >= MEMBER_ROLES) {
        return ERR_INVALID;
    }
    if (!key_present(row->id) || !key_present(row->dh)) {
        return ERR_INVALID;
    }
    if (!text_ok(row->addr, sizeof(row->addr), '!') || !text_ok(row->zone, sizeof(row->zone), ' ')) {
        return ERR_INVALID;
    }
    if (row->name[0] != '\0' && !member_name_valid(row->name)) {
        return ERR_INVALID;
    }
    if (!text_ok(row->host, sizeof(row->host), '!')) {
        return ERR_INVALID;
    }
    if (row->replicas.count > MEMBER_REPLICAS_MAX || (row->replicas.count > 0) != (row->replicas.epoch > 0)) {
        return ERR_INVALID;
    }

    bool away = row->away_for_ms > 0;
    if (away != (row->away_until_ms > 0) || row->away_for_ms > MEMBER_AWAY_MAX_MS) {
        return ERR_INVALID;
    }
    return 0;
}

/* Bytes after a text's terminator are ignored. */
bool member_fields_equal(const struct member *a, const struct member *b) {
    const bool same_maintenance = a->away_for_ms == b->away_for_ms && a->away_until_ms == b->away_until_ms;
    const bool same_texts = strcmp(a->addr, b->addr) == 0 && strcmp(a->zone, b->zone) == 0 &&
                            strcmp(a->name, b->name) == 0 && strcmp(a->host, b->host) == 0;
    const bool same_replicas = a->replicas.count == b->replicas.count && a->replicas.epoch == b->replicas.epoch;
    const bool same_rescue =
        a->rescue.begun == b->rescue.begun && a->rescue.ended == b->rescue.ended && a->rescue.epoch == b->rescue.epoch;
    const bool same_place =
        a->seed == b->seed && a->strict_bound == b->strict_bound && member_fit_equal(a->fit, b->fit);
    return same_place && a->state == b->state && a->capacity == b->capacity && a->allowed == b->allowed &&
           same_maintenance && same_texts && same_replicas && same_rescue && a->tight_bounds == b->tight_bounds &&
           a->role == b->role;
}

static bool row_equal(const struct member *a, const struct member *b) {
    return a->node == b->node && order_id(a, b) == 0 && order_dh(a, b) == 0 && a->changed == b->changed &&
           member_fields_equal(a, b);
}

/* Copies field by field, so that equal rows have equal bytes regardless of padding and bytes after a terminator. */
static void row_copy(struct member *to, const struct member *from) {
    memset(to, 0, sizeof(*to));
    to->node = from->node;
    to->state = from->state;
    to->capacity = from->capacity;
    to->changed = from->changed;
    memcpy(to->id, from->id, sizeof(to->id));
    memcpy(to->dh, from->dh, sizeof(to->dh));
    memcpy(to->addr, from->addr, strnlen(from->addr, sizeof(to->addr) - 1));
    memcpy(to->zone, from->zone, strnlen(from->zone, sizeof(to->zone) - 1));
    memcpy(to->name, from->name, strnlen(from->name, sizeof(to->name) - 1));
    to->allowed = from->allowed;
    to->away_for_ms = from->away_for_ms;
    to->away_until_ms = from->away_until_ms;
    memcpy(to->host, from->host, strnlen(from->host, sizeof(to->host) - 1));
    to->replicas.count = from->replicas.count;
    to->replicas.epoch = from->replicas.epoch;
    to->tight_bounds = from->tight_bounds;
    to->role = from->role;
    to->rescue = from->rescue;
    to->seed = from->seed;
    to->strict_bound = from->strict_bound;
    to->fit.space = from->fit.space;
    to->fit.is_limited = from->fit.is_limited;
    to->fit.arcs_max = from->fit.arcs_max;
    to->fit.keeps_metadata = from->fit.keeps_metadata;
    to->fit.host_strength = from->fit.host_strength;
    to->fit.zone_strength = from->fit.zone_strength;
    to->fit.swarm_bytes = from->fit.swarm_bytes;
    CHECK(member_check(to) == 0);
    CHECK(row_equal(to, from));
}

static int replace(struct member *old, const struct member *row) {
    CHECK(old->node == row->node);
    if (row_equal(old, row)) {
        return 0;
    }
    if (row->changed < old->changed) {
        return ERR_STALE;
    }
    if (order_id(old, row) != 0 || order_dh(old, row) != 0) {
        return ERR_INVALID;
    }
    if (!state_reachable(old->state, row->state)) {
        return ERR_INVALID;
    }
    row_copy(old, row);
    return 0;
}

/* A partial failure leaves arrays of different sizes, but none smaller than m->capacity. */
static int grow(struct members *m) {
    CHECK(m->count == m->capacity);
    size_t capacity = m->capacity == 0 ? ROWS_FIRST : 2 * m->capacity;
    struct member ***arrays[] = {&m->by_node, &m->by_id, &m->by_dh};
    for (size_t i = 0; i < COUNT_OF(arrays); i++) {
        struct member **larger = realloc(*arrays[i], capacity * sizeof(struct member *));
        if (!larger) {
            return ERR_NOMEM;
        }
        *arrays[i] = larger;
    }
    m->capacity = capacity;
    CHECK(m->count < m->capacity);
    return 0;
}

static int add(struct members *m, const struct member *row) {
    if (members_find_id(m, row->id) || members_find_dh(m, row->dh)) {
        return ERR_INVALID;
    }
    if (m->count == MEMBERS_MAX) {
        return ERR_TOO_LARGE;
    }
    if (m->count == m->capacity) {
        TRY(grow(m));
    }
    struct member *own = malloc(sizeof(*own));
    if (!own) {
        return ERR_NOMEM;
    }

    row_copy(own, row);
    insert(m->by_node, m->count, own, order_node);
    insert(m->by_id, m->count, own, order_id);
    insert(m->by_dh, m->count, own, order_dh);
    m->count++;
    return 0;
}

int members_apply(struct members *m, const struct member *row, uint64_t epoch) {
    CHECK(m);
    CHECK(row);
    if (epoch < m->epoch) {
        return ERR_STALE;
    }
    if (member_check(row) != 0 || row->changed > epoch) {
        return ERR_INVALID;
    }

    struct member *old = find(m->by_node, m->count, row, order_node);
    if (old) {
        TRY(replace(old, row));
    } else {
        TRY(add(m, row));
    }
    m->epoch = epoch;
    return 0;
}
