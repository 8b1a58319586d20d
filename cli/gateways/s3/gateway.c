/* The gateway's threads, and its start and stop.
 *
 * The main thread opens everything before the other threads start, and closes everything after they have ended. In
 * between, it runs the first loop, which also has the listening sockets, the signals and the background work. */
#include "cli/gateways/s3/gateway.h"

#include <signal.h>
#include <sodium.h>
#include <stdlib.h>

#include "cli/gateways/s3/buckets/default_encryption.h"
#include "cli/gateways/s3/buckets/lifecycle_worker.h"
#include "cli/gateways/s3/call_internal.h"
#include "cli/gateways/s3/events/notifier.h"
#include "cli/gateways/s3/upkeep.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/libcrypto.h"
#include "node/system/libc.h"
#include "node/text/master_key_file.h"

#define HEAP_KEPT_MIB 16

struct s3_thread {
    struct s3_service service;
    uv_loop_t loop;
    uv_async_t stop;
    pthread_t id;
};

struct s3_gateway {
    struct s3_shared shared;
    struct s3_thread *threads; /* shared.thread_count of them are open */
    uv_signal_t hangup;
};

/* ---- signals ----------------------------------------------------------------------------------------------------- */

static void drain(void *ctx) {
    const struct s3_shared *shared = ctx;
    http_server_drain(shared->server);
    if (shared->website_server) {
        http_server_drain(shared->website_server);
    }
}

static bool is_idle(void *shared) {
    return s3_connection_count(shared) == 0;
}

static void reload_requested(uv_signal_t *handle, int signal) {
    struct s3_gateway *g = handle->data;
    const char *path = g->shared.options->master_keys_path;
    struct s3_master_keys keys;
    char cause[S3_KEYS_ERROR_SIZE];
    (void)signal;
    if (!path) {
        return;
    }
    if (master_keys_read(path, &keys, cause) == 0) {
        s3_keyring_replace(&g->shared.keyring, &keys);
        cli_log("s3: reloaded the master keys; the current one is %s", keys.at[keys.current].name);
    } else {
        cli_error("s3: keeping the old master keys: %s: %s", path, cause);
    }
    sodium_memzero(&keys, sizeof(keys));
}

/* ---- threads ----------------------------------------------------------------------------------------------------- */

static void stop_loop(uv_async_t *stop) {
    uv_stop(stop->loop);
}

static void *run_loop(void *loop) {
    (void)uv_run(loop, UV_RUN_DEFAULT);
    return NULL;
}

static bool open_loop(struct s3_gateway *g, struct shoal *handle) {
    const size_t index = g->shared.thread_count;
    struct s3_thread *thread = &g->threads[index];
    if (uv_loop_init(&thread->loop) != 0) {
        cli_error("cannot start the gateway: out of memory or file descriptors");
        return false;
    }
    if (shoal_attach_uv(handle, &thread->loop) != 0) {
        cli_error("%s", shoal_error());
        CHECK(uv_loop_close(&thread->loop) == 0);
        return false;
    }
    CHECK(uv_async_init(&thread->loop, &thread->stop, stop_loop) == 0);

    shoal_set_gateway(handle, GATEWAY_NODE_WAIT_MS);
    g->shared.configs[index] = s3_config_open(handle, &thread->loop, &g->shared.config_progress, index == 0);
    g->shared.thread_count++;
    thread->service = (struct s3_service){
        .shared = &g->shared, .loop = &thread->loop, .shoal = handle, .config = g->shared.configs[index]};
    last_node_open(&thread->service.last_node, &g->shared.stop, &thread->loop, handle, LAST_NODE_SLOW_REQUESTS);
    return true;
}

static void close_loop(struct s3_thread *thread) {
    last_node_close(&thread->service.last_node);
    s3_config_close(thread->service.config);
    shoal_close(thread->service.shoal);
    uv_close((uv_handle_t *)&thread->stop, NULL);
    (void)run_loop(&thread->loop);
    CHECK(uv_loop_close(&thread->loop) == 0);
}

static void announce(const struct s3_shared *shared) {
    const char *scheme = shared->options->http.cert_path ? "https" : "http";
    if (shared->website_server) {
        cli_print_line(stdout, "websites at %s://%s", scheme, http_server_address(shared->website_server));
    }
    cli_print_line(stdout, "ready: S3 gateway at %s://%s", scheme, http_server_address(shared->server));
    notify("READY=1");
}

static int refuse_threads(void) {
    cli_error("cannot start the gateway's threads; raise the limit of processes, or lower --threads");
    return CLI_FAILED;
}

/* Runs all loops until the first one stops. */
static int run_threads(struct s3_gateway *g) {
    int exit_code = CLI_DONE;
    size_t running = 1;
    for (; running < g->shared.thread_count; running++) {
        if (cli_thread_start(&g->threads[running].id, run_loop, &g->threads[running].loop) != 0) {
            exit_code = refuse_threads();
            goto done;
        }
    }
    announce(&g->shared);
    (void)run_loop(&g->threads[0].loop);
done:
    for (size_t i = 1; i < running; i++) {
        (void)uv_async_send(&g->threads[i].stop);
        CHECK(pthread_join(g->threads[i].id, NULL) == 0);
    }
    return exit_code;
}

/* ---- starting and stopping --------------------------------------------------------------------------------------- */

static int serve(struct s3_gateway *g) {
    const struct s3_gateway_options *options = g->shared.options;
    const struct s3_service *first = &g->threads[0].service;
    const struct gateway_stop_options stop = {
        .limit_ms = GATEWAY_STOP_LIMIT_MS, .drain = drain, .is_idle = is_idle, .ctx = &g->shared};
    gateway_stop_open(&g->shared.stop, first->loop, &stop);
    CHECK(uv_signal_init(first->loop, &g->hangup) == 0);
    g->hangup.data = g;
    CHECK(uv_signal_start(&g->hangup, reload_requested, SIGHUP) == 0);

    struct s3_default_migration *migration = s3_default_migration_open(first->shoal, first->config, first->loop);
    struct s3_lifecycle_worker *lifecycle = s3_lifecycle_worker_open(first->shoal, first->config, first->loop);
    g->shared.delivery = s3_delivery_open(first->shoal, first->loop, &options->webhooks, options->region);
    struct s3_notifier *notifier = NULL;
    if (options->webhooks.count > 0) {
        notifier = s3_notifier_open(first->shoal, first->loop, g->shared.delivery);
    }

    struct s3_upkeep *upkeep = s3_upkeep_start(first->shoal);

    const int exit_code = run_threads(g);

    s3_upkeep_stop(upkeep);
    s3_notifier_close(notifier);
    s3_delivery_close(g->shared.delivery);
    s3_lifecycle_worker_close(lifecycle);
    s3_default_migration_close(migration);
    gateway_stop_close(&g->shared.stop);
    uv_close((uv_handle_t *)&g->hangup, NULL);
    return exit_code;
}

static struct http_server *open_server(struct s3_gateway *g, const char *listen, const struct http_handlers *handlers,
                                       char error[HTTP_ERROR_SIZE]) {
    struct http_options http = g->shared.options->http;
    http.listen = listen;
    http.alive = notify_alive;
    http.handlers = handlers;
    http.ctx = &g->threads[0].service;
    struct http_server *server = http_server_open(&g->threads[0].loop, &http, error);
    if (!server) {
        return NULL;
    }
    for (size_t i = 1; i < g->shared.thread_count; i++) {
        if (!http_server_add_loop(server, &g->threads[i].loop, &g->threads[i].service, error)) {
            http_server_close(server);
            return NULL;
        }
    }
    return server;
}

static int listen_and_serve(struct s3_gateway *g) {
    struct s3_shared *shared = &g->shared;
    char error[HTTP_ERROR_SIZE];
    shared->server = open_server(g, shared->options->http.listen, &s3_api_handlers, error);
    if (!shared->server) {
        cli_error("%s", error);
        return CLI_FAILED;
    }
    if (shared->options->website_listen) {
        shared->website_server = open_server(g, shared->options->website_listen, &s3_website_handlers, error);
        if (!shared->website_server) {
            cli_error("--website-listen: %s", error);
            http_server_close(shared->server);
            return CLI_FAILED;
        }
    }

    const int exit_code = serve(g);
    http_server_close(shared->server);
    if (shared->website_server) {
        http_server_close(shared->website_server);
    }
    return exit_code;
}

static int start(struct s3_gateway *g, struct shoal *const *handles, size_t count) {
    const char *cause = libcrypto_load();
    if (cause) {
        cli_error("cannot load libcrypto: %s; install OpenSSL 3 (the package libssl3)", cause);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < count; i++) {
        if (!open_loop(g, handles[i])) {
            return CLI_FAILED;
        }
    }
    g->shared.md5_pool = s3_md5_pool_open(count);
    if (!g->shared.md5_pool) {
        return refuse_threads();
    }
    const int exit_code = listen_and_serve(g);
    s3_md5_pool_close(g->shared.md5_pool);
    return exit_code;
}

int s3_gateway_run(struct shoal *const *handles, size_t count, const struct s3_gateway_options *options) {
    CHECK(count > 0 && count <= S3_THREADS_MAX);
    uint64_t first_id;
    randombytes_buf(&first_id, sizeof(first_id));
    struct s3_gateway g = {.shared = {.options = options,
                                      .keyring = {PTHREAD_MUTEX_INITIALIZER, options->master_keys},
                                      .metrics.mutex = PTHREAD_MUTEX_INITIALIZER,
                                      .next_id = first_id}};
    g.threads = calloc(count, sizeof(*g.threads));
    CHECK(g.threads);
    (void)signal(SIGPIPE, SIG_IGN);
    sys_heap_reuse_buffers(HEAP_KEPT_MIB);

    const int exit_code = start(&g, handles, count);
    for (size_t i = 0; i < count; i++) {
        if (i < g.shared.thread_count) {
            close_loop(&g.threads[i]);
        } else {
            shoal_close(handles[i]);
        }
    }
    free(g.threads);
    return exit_code;
}
