/* The benchmark's handles of libshoal. Each serves a group of clients at one node, and is opened on first use. */
#include <stdlib.h>

#include "cli/cmd/bench/internal.h"

#define CLIENTS_PER_HANDLE 256 /* within a node's limits for one connection */

int bench_connect(const struct bench_params *params, uint32_t node, const struct cli_connect_params *how,
                  struct shoal **ret_handle) {
    struct cli_args other = {.command = params->args->command};
    if (params->dirs[node]) {
        (void)snprintf(other.dir, sizeof(other.dir), "%s", params->dirs[node]);
    }
    return cli_connect(params->dirs[node] ? &other : params->args, how, -1, ret_handle);
}

int bench_handles_init(struct bench *b) {
    b->handle_count = b->params->dir_count * (b->params->clients / CLIENTS_PER_HANDLE + 1);
    b->handles = (struct shoal **)calloc(b->handle_count, sizeof(struct shoal *));
    return b->handles ? 0 : SHOAL_ERR_NOMEM;
}

struct shoal *bench_handle(struct bench *b, uint32_t node, uint32_t client) {
    const struct cli_connect_params how = {.no_thread = true, .lazy = true, .quiet = true};
    struct shoal **handle = &b->handles[client / CLIENTS_PER_HANDLE * b->params->dir_count + node];
    if (*handle) {
        return *handle;
    }
    if (bench_connect(b->params, node, &how, handle) != CLI_DONE) {
        return *handle;
    }
    if (!sys_poller_change(b->poller, shoal_fd(*handle), 0, SYS_POLL_IN, *handle)) {
        return NULL;
    }
    return *handle;
}

bool bench_handles_flush(struct bench *b) {
    bool has_run = false;
    for (uint32_t i = 0; i < b->handle_count; i++) {
        if (b->handles[i] && shoal_poll_timeout(b->handles[i]) == 0) {
            (void)shoal_run(b->handles[i], 0);
            has_run = true;
        }
    }
    return has_run;
}

void bench_handles_release(struct bench *b) {
    for (uint32_t i = 0; b->handles && i < b->handle_count; i++) {
        shoal_close(b->handles[i]);
    }
    free((void *)b->handles);
}
