/*
 * A libuv loop with the real clock, network and random ports of one node. Only the loop thread may call these
 * functions. The caller opens the disk (uv_disk.h) on `loop`, and must close it before uv_world_release().
 */
#ifndef SHOAL_UV_WORLD_H
#define SHOAL_UV_WORLD_H

#include <sys/types.h>

struct uv_loop_s;
struct uv_timer_s;
struct net;
struct clock;
struct random;
struct uv_signals;
struct uv_memory;

struct uv_world {
    struct uv_loop_s *loop;
    struct net *net;
    struct clock *clock;
    struct random *random;
    struct uv_signals *signals;
    struct uv_memory *memory;
    struct uv_timer_s *deadline;
    int stopping;
};

/*
 * Call crypto_init() first. From here on, the process ignores SIGPIPE, and exits with a message on SIGBUS
 * (fault_internal.h). Errors: ERR_NOMEM, ERR_NO_FILES, ERR_IO; *w then needs no release.
 */
int uv_world_init(struct uv_world *w);
/* Limits the connections, in total and from local programs. The default is NET_CONNS_MAX. Call before the first one. */
void uv_world_limit(struct uv_world *w, unsigned conns_max, unsigned locals_max);
/* Lets members of `group` connect to Unix sockets, which otherwise admit only their owner. Call before listening. */
void uv_world_share_local(struct uv_world *w, gid_t group);
/* Opens no UDP socket for discovery on the local network. Call before the node starts. */
void uv_world_disable_discovery(struct uv_world *w);
/* Puts an address that a router forwards to the node first in the list of net_addresses(). "" removes it. */
void uv_world_set_mapped(struct uv_world *w, const char *address);
/*
 * Calls `stop` on the loop at the first SIGTERM or SIGINT. A second signal exits at once, with status 128 plus its
 * number. Calls `hangup` at each SIGHUP. Call this at most once. ERR_NOMEM, ERR_IO.
 */
int uv_world_on_signal(struct uv_world *w, void (*stop)(void *ctx), void (*hangup)(void *ctx), void *ctx);
/* Runs the loop until uv_world_stop(), and returns at once if that was already called. It may be called again. */
void uv_world_run(struct uv_world *w);
/* Makes uv_world_run() return after the current loop iteration. */
void uv_world_stop(struct uv_world *w);
/* Calls uv_world_stop() after a delay. Call this at most once. */
void uv_world_stop_after(struct uv_world *w, unsigned delay_ms);
/* Closes all sockets without a further callback. Nothing may use the net afterwards. */
void uv_world_disconnect(struct uv_world *w);
/* Closes all handles without callbacks to their owners, and frees everything. Waits for a running name lookup. */
void uv_world_release(struct uv_world *w);

#endif
