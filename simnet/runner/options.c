#include "simnet/runner/options.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "dht/ring.h"
#include "simnet/world/sim.h"

#define OPTIONS_NODES 5
#define OPTIONS_SECONDS 600
#define OPTIONS_BITS 4
#define OPTIONS_REPLICAS 3
#define SPARSE_EVERY 8
#define SPARSE_NODES 8
#define SPARSE_BITS 1
#define OPTIONS_NODES_MAX 512
#define OPTIONS_SECONDS_MAX 6000000

void options_init(struct run_options *out) {
    *out = (struct run_options){.nodes = OPTIONS_NODES,
                                .faults_us = OPTIONS_SECONDS * (uint64_t)SIM_SECOND,
                                .bits = OPTIONS_BITS,
                                .replicas = OPTIONS_REPLICAS};
}

struct swarm_shape options_shape(const struct run_options *options) {
    bool is_default = options->nodes == OPTIONS_NODES && options->bits == OPTIONS_BITS;
    if (is_default && options->seed % SPARSE_EVERY == SPARSE_EVERY - 1) {
        return (struct swarm_shape){SPARSE_NODES, SPARSE_BITS};
    }
    return (struct swarm_shape){options->nodes, options->bits};
}

void options_copy(const struct run_options *from, struct run_options *out) {
    *out = *from;
    selection_copy(&from->faults, &out->faults);
    for (int i = 0; i < RUN_USERS_MAX; i++) {
        selection_copy(&from->requests[i], &out->requests[i]);
    }
}

void options_release(struct run_options *options) {
    selection_release(&options->faults);
    for (int i = 0; i < RUN_USERS_MAX; i++) {
        selection_release(&options->requests[i]);
    }
}

/* ---- parsing ----------------------------------------------------------------------------------------------------- */

bool options_number(const char *text, uint64_t low, uint64_t high, uint64_t *out) {
    char *end;
    errno = 0;
    unsigned long long value = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || text[0] == '-' || value < low || value > high) {
        fprintf(stderr, "shoal-simnet: '%s' is not a number from %" PRIu64 " to %" PRIu64 "\n", text, low, high);
        return false;
    }
    *out = value;
    return true;
}

static bool selection(const char *text, bool only, struct selection *out) {
    selection_release(out);
    out->only = only;
    if (!selection_parse(out, text, strlen(text))) {
        fprintf(stderr, "shoal-simnet: '%s' is not a list of ascending numbers, as in 1-5,9\n", text);
        return false;
    }
    return true;
}

/* Parses "2" (all requests of client 2) or "2:1-5,9" (some of them). */
static bool selection_of_user(char *text, bool only, struct run_options *run) {
    uint64_t user = 0;
    char *colon = strchr(text, ':');
    if (colon) {
        *colon = '\0';
    }
    if (!options_number(text, 1, RUN_USERS_MAX, &user)) {
        return false;
    }
    if (colon) {
        return selection(colon + 1, only, &run->requests[user - 1]);
    }
    selection_release(&run->requests[user - 1]);
    run->requests[user - 1].only = !only; /* With an empty list, this selects all or none. */
    return true;
}

static bool selections_of_users(char *text, bool only, struct run_options *run) {
    for (int i = 0; i < RUN_USERS_MAX; i++) {
        selection_release(&run->requests[i]);
        run->requests[i].only = only;
    }
    while (strcmp(text, "none") != 0) {
        char *slash = strchr(text, '/');
        if (slash) {
            *slash = '\0';
        }
        if (!selection_of_user(text, only, run)) {
            return false;
        }
        if (!slash) {
            break;
        }
        text = slash + 1;
    }
    return true;
}

bool options_take(int option, const char *text, struct run_options *out) {
    uint64_t value = 0;
    char *copy;
    bool good;
    switch (option) {
    case 's':
        return options_number(text, 0, UINT64_MAX - 1, &out->seed);
    case 'n':
        return options_number(text, 1, OPTIONS_NODES_MAX, &value) && (out->nodes = (uint32_t)value, true);
    case 'm':
        return options_number(text, 0, OPTIONS_SECONDS_MAX / 60, &value) &&
               (out->faults_us = value * 60 * SIM_SECOND, true);
    case 'e':
        return options_number(text, 0, OPTIONS_SECONDS_MAX, &value) && (out->faults_us = value * SIM_SECOND, true);
    case 'a':
        return options_number(text, 1, 1u << RING_BITS_MAX, &value) && ring_bits_of(value, &out->bits) == 0;
    case 'c':
        return options_number(text, 1, 7, &value) && (out->replicas = (uint32_t)value, true);
    case 'F':
    case 'f':
        return selection(text, option == 'f', &out->faults);
    case 'A':
    case 'k':
        copy = strdup(text);
        CHECK(copy);
        good = selections_of_users(copy, option == 'k', out);
        free(copy);
        return good;
    default:
        return false;
    }
}

/* ---- formatting -------------------------------------------------------------------------------------------------- */

struct option_words {
    char *out;
    size_t capacity, size;
};

static void add(struct option_words *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void add(struct option_words *w, const char *format, ...) {
    va_list args;
    va_start(args, format);
    size_t left = w->size < w->capacity ? w->capacity - w->size : 0;
    w->size += (size_t)vsnprintf(left > 0 ? w->out + w->size : NULL, left, format, args);
    va_end(args);
}

static void add_selection(struct option_words *w, const struct selection *s) {
    size_t left = w->size < w->capacity ? w->capacity - w->size : 0;
    w->size += selection_format(s, left > 0 ? w->out + w->size : NULL, left);
}

static bool is_all(const struct selection *s) {
    return !s->only && s->count == 0;
}

/*
 * Appends --only-requests with the clients that have selected requests, or --skip-requests with those that have skipped
 * ones.
 */
static void add_requests(struct option_words *w, const struct selection *requests, bool only) {
    const char *between = only ? " --only-requests " : " --skip-requests ";
    bool any = false;
    for (uint32_t i = 0; i < RUN_USERS_MAX; i++) {
        if (requests[i].count > 0) {
            CHECK(requests[i].only == only);
            add(w, "%s%" PRIu32 ":", between, i + 1);
            add_selection(w, &requests[i]);
        } else if (requests[i].only != only) {
            add(w, "%s%" PRIu32, between, i + 1);
        } else {
            continue;
        }
        between = "/";
        any = true;
    }
    if (!any) {
        add(w, "%snone", between);
    }
}

size_t options_format(const struct run_options *options, char *out, size_t out_size) {
    struct option_words w = {.capacity = out_size};
    struct run_options usual;
    bool all = true, only = true;
    w.out = out;
    options_init(&usual);
    add(&w, "--seed %" PRIu64, options->seed);
    if (options->nodes != usual.nodes) {
        add(&w, " --nodes %" PRIu32, options->nodes);
    }
    if (options->faults_us != usual.faults_us) {
        add(&w, " --seconds %" PRIu64, options->faults_us / SIM_SECOND);
    }
    if (options->bits != usual.bits) {
        add(&w, " --arcs %u", 1u << options->bits);
    }
    if (options->replicas != usual.replicas) {
        add(&w, " --replicas %" PRIu32, options->replicas);
    }
    if (!is_all(&options->faults)) {
        add(&w, options->faults.only ? " --only-faults " : " --skip-faults ");
        add_selection(&w, &options->faults);
    }
    for (uint32_t i = 0; i < RUN_USERS_MAX; i++) {
        all = all && is_all(&options->requests[i]);
        only = only && (options->requests[i].only || options->requests[i].count == 0);
    }
    if (!all) {
        add_requests(&w, options->requests, only);
    }
    return w.size;
}
