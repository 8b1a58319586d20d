/* Lists the cases of rollbacks.h, and converts them from and to their names. */
#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "simnet/disasters/rollback_cases_internal.h"

static const enum return_state states[] = {RETURNS_CURRENT, RETURNS_ROLLED_BACK, RETURNS_FROM_DOWN, RETURNS_FROM_OUT};

static const struct rollback_layout {
    uint32_t replicas, nodes;
    bool has_witness;
} layouts[] = {{2, 2, false}, {2, 2, true},  {2, 3, false}, {3, 3, false}, {3, 3, true}, {3, 4, false},
               {3, 4, true},  {3, 5, false}, {3, 5, true},  {5, 5, false}, {5, 5, true}};

uint32_t rollback_case_count(const struct rollback_case *c, enum return_state state) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        count += c->nodes[i].state == state;
    }
    return count;
}

void rollback_case_parse(const char *name, struct rollback_case *out) {
    const char *letter = strchr(name, ':');
    CHECK(letter);
    *out = (struct rollback_case){.replicas = (uint32_t)(letter[-1] - '0')};
    for (letter++; *letter != '/'; letter++) {
        CHECK(out->count < ROLLBACK_NODES_MAX);
        out->nodes[out->count++] =
            (struct returning_node){.state = (enum return_state)tolower(*letter), .is_witness = isupper(*letter) != 0};
    }
    out->vouches = strcmp(letter, "/vouch") == 0;
}

static void add_name(const struct rollback_case *c, const char *pattern, struct rollback_names *out) {
    char letters[ROLLBACK_NODES_MAX + 1] = "";
    for (uint32_t i = 0; i < c->count; i++) {
        letters[i] = (char)(c->nodes[i].is_witness ? toupper((int)c->nodes[i].state) : (int)c->nodes[i].state);
    }
    CHECK(out->count < ROLLBACK_NAMES_MAX);
    snprintf(out->names[out->count], ROLLBACK_NAME_SIZE, "%s/%" PRIu32 ":%s/%s",
             rollback_case_count(c, RETURNS_ROLLED_BACK) > 0 ? "one" : "none", c->replicas, letters,
             c->vouches ? "vouch" : "wait");
    out->count += fnmatch(pattern, out->names[out->count], 0) == 0;
}

/* The nodes that run must be able to store the files that the others miss. Beside a witness, one server can. */
static bool can_store(const struct rollback_case *c, const struct rollback_layout *layout) {
    const uint32_t running = rollback_case_count(c, RETURNS_CURRENT) + rollback_case_count(c, RETURNS_ROLLED_BACK);
    if (layout->nodes == 2 && layout->has_witness) {
        const struct returning_node *server = &c->nodes[c->nodes[0].is_witness];
        return server->state == RETURNS_CURRENT || server->state == RETURNS_ROLLED_BACK;
    }
    return running > MIN(layout->replicas, layout->nodes) / 2;
}

/* Without a member that is out, the status must advise no vouch. Without a rollback, the operator need not hesitate. */
static void add_case(struct rollback_case *c, const char *pattern, struct rollback_names *out) {
    const bool has_out = rollback_case_count(c, RETURNS_FROM_OUT) > 0;
    if (!has_out || rollback_case_count(c, RETURNS_ROLLED_BACK) > 0) {
        c->vouches = false;
        add_name(c, pattern, out);
    }
    if (has_out) {
        c->vouches = true;
        add_name(c, pattern, out);
    }
}

/* Steady nodes are interchangeable, so each sequence of states stands for all orders of the same nodes. */
static void add_sequences(const struct rollback_layout *layout, uint32_t witness_at, const char *pattern,
                          struct rollback_names *out) {
    for (uint32_t number = 0; number < 1u << 2 * layout->nodes; number++) {
        struct rollback_case c = {.replicas = layout->replicas, .count = layout->nodes};
        for (uint32_t i = 0; i < c.count; i++) {
            c.nodes[i] = (struct returning_node){.state = states[number >> 2 * i & 3], .is_witness = i == witness_at};
        }
        if (rollback_case_count(&c, RETURNS_ROLLED_BACK) <= 1 && can_store(&c, layout)) {
            add_case(&c, pattern, out);
        }
    }
}

void rollbacks_list(const char *pattern, struct rollback_names *out) {
    for (const struct rollback_layout *layout = layouts; layout < layouts + COUNT_OF(layouts); layout++) {
        if (!layout->has_witness) {
            add_sequences(layout, ROLLBACK_NODES_MAX, pattern, out);
            continue;
        }
        for (uint32_t at = 0; at < layout->nodes; at++) {
            add_sequences(layout, at, pattern, out);
        }
    }
}
