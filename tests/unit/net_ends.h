/*
 * Connection ends that record every callback of the net port. The test fails on a callback from inside a call, after
 * `closed`, or for an end that is not open yet. Each end sends a fixed pattern from its start, which reveals loss,
 * duplication and reordering.
 */
#ifndef SHOAL_TEST_NET_ENDS_H
#define SHOAL_TEST_NET_ENDS_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/port/net.h"
#include "tests/unit/test.h"

#define ENDS_MAX 256
#define RECEIVED_MAX (256 * 1024)
#define PERIOD 65521 /* of the pattern; a prime, so that no buffer size is a multiple of it */
#define MIB (1024 * 1024)

enum end_behaviour { STAY_QUIET, SEND_BACK, STAY_PAUSED, STAY_ALONE };
enum end_event { NEVER, ON_ACCEPTED, ON_CONNECTED, ON_RECEIVED, ON_DRAINED };

struct end {
    struct ends *all;
    struct net_conn *conn; /* NULL: closed */
    bool accepted;
    int connected, receives, drains, closes;
    int status;
    enum end_event close_on;
    size_t sent, received;
    size_t decoded; /* by a handler with `decode` */
    size_t largest; /* the most bytes received in one callback */
    bool may_be_wrong;
    size_t wrong; /* received bytes that differ from the pattern */
    int last;     /* the number of its latest reception, counted over all ends */
};

struct ends {
    bool inside;                  /* a call into the port is in progress */
    enum end_behaviour behaviour; /* of accepted ends */
    enum end_event close_accepted_on;
    int receives;
    size_t count;
    struct end ends[ENDS_MAX];
    uint8_t pattern[PERIOD];
};

static inline struct ends *ends_new(void) {
    struct ends *all = calloc(1, sizeof(*all));
    assert_non_null(all);
    for (size_t i = 0; i < PERIOD; i++) {
        all->pattern[i] = (uint8_t)(i * 2654435761u >> 13);
    }
    return all;
}

/*
 * Returns the longest contiguous piece of the pattern from position `at`. Callers compare and copy whole pieces,
 * because a byte loop is slow under a sanitizer.
 */
static inline const uint8_t *pattern(const struct ends *all, size_t at, size_t size, size_t *ret_piece) {
    size_t left = PERIOD - at % PERIOD;
    *ret_piece = size < left ? size : left;
    return all->pattern + at % PERIOD;
}

static inline void pattern_copy(const struct ends *all, size_t at, uint8_t *bytes, size_t size) {
    for (size_t done = 0, piece; done < size; done += piece) {
        const uint8_t *from = pattern(all, at + done, size - done, &piece);
        memcpy(bytes + done, from, piece);
    }
}

static inline size_t pattern_differs(const struct ends *all, size_t at, const uint8_t *bytes, size_t size) {
    size_t wrong = 0;
    for (size_t done = 0, piece; done < size; done += piece) {
        const uint8_t *wanted = pattern(all, at + done, size - done, &piece);
        for (size_t i = 0; i < piece && memcmp(bytes + done, wanted, piece) != 0; i++) {
            wrong += bytes[done + i] != wanted[i];
        }
    }
    return wrong;
}

/* ---- callbacks of the port --------------------------------------------------------------------------------------- */

static inline struct end *end_reported(void *owner, struct net_conn *c, enum end_event event) {
    struct end *e = owner;
    assert_false(e->all->inside);
    assert_ptr_equal(e->conn, c);
    assert_int_equal(e->closes, 0);
    if (event != NEVER && e->close_on == event) {
        net_close(c);
    }
    return e;
}

static inline void end_on_connected(void *owner, struct net_conn *c) {
    struct end *e = end_reported(owner, c, ON_CONNECTED);
    assert_int_equal(e->connected++ + e->accepted + e->receives, 0);
}

static inline void end_on_received(void *owner, struct net_conn *c, const uint8_t *bytes, size_t size) {
    struct end *e = end_reported(owner, c, ON_RECEIVED);
    assert_true(e->connected || e->accepted);
    assert_in_range(size, 1, RECEIVED_MAX);
    e->wrong += pattern_differs(e->all, e->received, bytes, size);
    assert_true(e->wrong == 0 || e->may_be_wrong);
    e->last = ++e->all->receives;
    e->received += size;
    e->largest = size > e->largest ? size : e->largest;
    e->receives++;
    if (e->accepted && e->all->behaviour == SEND_BACK && e->close_on != ON_RECEIVED) {
        assert_int_equal(net_send(c, bytes, size), 0);
        e->sent += size;
    }
}

static inline void end_on_drained(void *owner, struct net_conn *c) {
    assert_int_equal(net_unsent(c), 0);
    end_reported(owner, c, ON_DRAINED)->drains++;
}

static inline void end_on_closed(void *owner, struct net_conn *c, int status) {
    struct end *e = end_reported(owner, c, NEVER);
    uint8_t *dest = NULL;
    net_close(c);
    assert_int_equal(net_send(c, (const uint8_t *)"x", 1), ERR_CLOSED);
    assert_int_equal(net_extend(c, 1, &dest), ERR_CLOSED);
    assert_null(dest);
    uint8_t *buffer = calloc(1, 1);
    assert_int_equal(net_send_owned(c, buffer, buffer, 1), ERR_CLOSED);
    e->closes++;
    e->status = status;
    e->conn = NULL;
}

static const struct net_handler end_handler = {
    .connected = end_on_connected, .received = end_on_received, .drained = end_on_drained, .closed = end_on_closed};

static inline struct end *end_new(struct ends *all, struct net_conn *c) {
    assert_true(all->count < ENDS_MAX);
    struct end *e = &all->ends[all->count++];
    *e = (struct end){.all = all, .conn = c};
    net_set_owner(c, &end_handler, e);
    return e;
}

/* The callback for net_listen. `ctx` is the struct ends. */
static inline void ends_accept(void *ctx, struct net_conn *c) {
    struct ends *all = ctx;
    assert_false(all->inside);
    if (all->behaviour == STAY_ALONE) {
        return;
    }
    struct end *e = end_new(all, c);
    e->accepted = true;
    e->close_on = all->close_accepted_on;
    if (all->behaviour == STAY_PAUSED) {
        net_pause(c);
    }
    end_reported(e, c, ON_ACCEPTED);
}

/* ---- calls into the port ----------------------------------------------------------------------------------------- */

static inline struct end *end_dial(struct ends *all, struct net *net, const char *addr) {
    struct net_conn *c;
    all->inside = true;
    assert_int_equal(net_connect(net, addr, &c), 0);
    all->inside = false;
    return end_new(all, c);
}

static inline void end_send(struct end *e, size_t size) {
    uint8_t *bytes = malloc(size);
    assert_non_null(bytes);
    pattern_copy(e->all, e->sent, bytes, size);
    e->all->inside = true;
    assert_int_equal(net_send(e->conn, bytes, size), 0);
    e->all->inside = false;
    e->sent += size;
    free(bytes);
}

/* The same, but writes directly into the port's send buffer. */
static inline void end_extend(struct end *e, size_t size) {
    uint8_t *buffer = NULL;
    e->all->inside = true;
    assert_int_equal(net_extend(e->conn, size, &buffer), 0);
    e->all->inside = false;
    pattern_copy(e->all, e->sent, buffer, size);
    e->sent += size;
}

/* The same, in a buffer that the port takes over. */
static inline void end_send_owned(struct end *e, size_t size) {
    const size_t offset = 16;
    uint8_t *buffer = malloc(offset + size);
    assert_non_null(buffer);
    pattern_copy(e->all, e->sent, buffer + offset, size);
    e->all->inside = true;
    assert_int_equal(net_send_owned(e->conn, buffer, buffer + offset, size), 0);
    e->all->inside = false;
    e->sent += size;
}

static inline void end_close(struct end *e) {
    e->all->inside = true;
    net_close(e->conn);
    e->all->inside = false;
}

#endif
