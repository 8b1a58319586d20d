/* The functions of shoal_gateway.h for the restart of a node. */
#include "cli/lib/core/link/stop_watch.h"
#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"

static const struct lib_family stop_watch_family = {.size = sizeof(struct shoal_op)};

void shoal_set_gateway(struct shoal *s, uint64_t wait_ms) {
    pthread_mutex_lock(&s->mutex);
    client_set_gateway(s->core, wait_ms);
    pthread_mutex_unlock(&s->mutex);
}

static struct shoal_op *watch_stops(struct shoal *s, bool is_late) {
    struct shoal_op *op = lib_begin(s, &stop_watch_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_stop_watch(s->core, is_late));
}

struct shoal_op *shoal_watch_stops(struct shoal *s) {
    return watch_stops(s, false);
}

struct shoal_op *shoal_watch_stops_late(struct shoal *s) {
    return watch_stops(s, true);
}

static int read_stranded(struct shoal_op *op, void *ret_is_stranded) {
    *(bool *)ret_is_stranded = client_is_stranded(op->core);
    return 0;
}

bool shoal_is_stranded(struct shoal_op *op) {
    bool is_stranded = false;
    (void)lib_wait(op, &stop_watch_family, read_stranded, &is_stranded);
    return is_stranded;
}

static int allow_stop(struct shoal_op *op, void *arg) {
    (void)arg;
    client_allow_stop(op->core);
    return 0;
}

void shoal_allow_stop(struct shoal_op *op) {
    (void)lib_wait(op, &stop_watch_family, allow_stop, NULL);
}
