/* shoal serve: a node, its gateways and the dashboard under one supervisor. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd/absent/absent.h"
#include "cli/gateways/s3/objects/master_keys.h"
#include "cli/gateways/stop/last_node.h"
#include "cli/cmd/serve/children.h"
#include "cli/cmd/serve/declared.h"
#include "cli/cmd/serve/probes.h"
#include "cli/cmd/serve/settings.h"
#include "cli/term/run.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/datadir/datadir.h"

#define S3_ADDRESS "127.0.0.1:3900"
#define WEB_ADDRESS "127.0.0.1:3901"
#define PROBE_ADDRESS "127.0.0.1:3903"

static int run_command(void *ctx) {
    struct serve_command_line *line = ctx;
    optind = 0; /* resets getopt */
    return cli_run(line->command, line->count, line->words);
}

static int run_with_master_keys(const struct serve_settings *s, struct serve_command_line *line) {
    if (s->sse_keys) {
        CHECK(setenv(S3_KEYS_VARIABLE, s->sse_keys, 1) == 0);
    }
    return run_command(line);
}

static int run_s3(void *ctx) {
    struct serve_settings *s = ctx;
    return run_with_master_keys(s, &s->s3);
}

static int run_web(void *ctx) {
    struct serve_settings *s = ctx;
    return run_with_master_keys(s, &s->web);
}

static int run_probes(void *ctx) {
    return serve_probes_run(ctx);
}

static int run_declared(void *ctx) {
    return serve_declared_apply(ctx);
}

static bool is_on(const char *address) {
    return strcmp(address, "off") != 0;
}

/* For a gateway that is off by default, because it needs no key of its clients. */
static bool is_requested(const char *address, const struct serve_command_line *line) {
    const char *name = line->command->name;
    if (!is_on(address) && serve_has_options(line)) {
        cli_warning_for("serve", "ignoring the options of 'shoal %s', which is off; set --%s-listen", name, name);
    }
    return is_on(address);
}

static int refuse_if_absent(const char *address, const struct cli_command *command) {
    if (is_on(address) && command_is_absent(command)) {
        return absent_report(command);
    }
    return 0;
}

/* The dashboard and DNS also help while there is no quorum, so they do not wait for the declared key. The S3 gateway
 * does, so that a client can use the key as soon as the port is open. The etcd gateway is ready only with a quorum, so
 * no other process waits for it. DNS and etcd have only short requests, so they serve as long as the node does. */
static int supervise(const struct cli_args *args, struct serve_settings *s, struct serve_declared *declared) {
    struct serve_status *status = serve_status_new();
    struct serve_probes probes = {.listen = s->probe_listen, .dir = args->dir, .status = status};
    const bool founds = !s->joins && !datadir_is_node(args->dir);
    const bool declares = s->access_key || s->keys || s->buckets;
    const bool web = is_on(s->web_listen);
    const bool s3 = is_on(s->s3_listen);
    const bool dns = is_requested(s->dns_listen, &s->dns);
    const bool etcd = is_requested(s->etcd_listen, &s->etcd);
    const bool probed = is_on(s->probe_listen);
    if (probed) {
        CHECK(setenv(LAST_NODE_PROBED_VARIABLE, "1", 1) == 0);
    }
    const struct serve_child children[] = {
        {"shoal-probes", "the probe server", "probe", SERVE_HELPER, 0, probed ? run_probes : NULL, &probes, false},
        {"shoal-init", "the founding of the swarm", NULL, SERVE_TASK, 1, founds ? run_command : NULL, &s->init, false},
        {"shoal-node", "the node", NULL, SERVE_ESSENTIAL, 2, run_command, &s->node, false},
        {"shoal-declare", "the creation of the keys and buckets", NULL, SERVE_TASK, 3, declares ? run_declared : NULL,
         declared, false},
        {"shoal-web", "the dashboard", "web", SERVE_HELPER, 3, web ? run_web : NULL, s, false},
        {"shoal-dns", "the DNS gateway", "dns", SERVE_HELPER, 3, dns ? run_command : NULL, &s->dns, true},
        {"shoal-s3", "the S3 gateway", "s3", SERVE_HELPER, 4, s3 ? run_s3 : NULL, s, false},
        {"shoal-etcd", "the etcd gateway", "etcd", SERVE_HELPER, 4, etcd ? run_command : NULL, &s->etcd, true},
    };
    return serve_children_run(children, COUNT_OF(children), status);
}

static int serve(struct cli_args *args, struct serve_settings *s) {
    if (serve_settings_read(args, s) == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->operand_count == 1 && strcmp(args->operands[0], "check") == 0) {
        if (!is_on(s->probe_listen)) {
            return cli_refuse(args, "serve check: the probes are off");
        }
        return serve_probes_check(s->probe_listen);
    }
    if (args->operand_count > 0) {
        return cli_refuse(args, "serve: expected check or only options");
    }
    TRY(refuse_if_absent(s->web_listen, &command_web));
    TRY(refuse_if_absent(s->dns_listen, &command_dns));
    TRY(refuse_if_absent(s->etcd_listen, &command_etcd));

    struct serve_declared declared = {.args = args, .settings = s};
    if (serve_settings_load_key(args, s) == CLI_STOP) {
        return CLI_STOP;
    }
    if (serve_declared_check(&declared) == CLI_STOP) {
        return CLI_STOP;
    }
    return supervise(args, s, &declared);
}

static int serve_run(struct cli_args *args) {
    struct serve_settings s = {.s3_listen = S3_ADDRESS,
                               .web_listen = command_is_absent(&command_web) ? "off" : WEB_ADDRESS,
                               .dns_listen = "off",
                               .etcd_listen = "off",
                               .probe_listen = PROBE_ADDRESS};
    const int result = serve(args, &s);
    args->command = &command_serve;
    http_arena_release(&s.arena);
    return result;
}

static const struct cli_option options[] = {
    {"access-key", 0, "KEY",
     "Create an S3 key with this access key and all rights, unless it exists. Its secret is $SHOAL_SECRET_KEY.",
     CLI_TEXT(struct serve_settings, access_key)},
    {"access-key-file", 0, "FILE", "Read the access key from FILE.", CLI_TEXT(struct serve_settings, access_key_file)},
    {"secret-key-file", 0, "FILE", "Read the secret key from FILE.", CLI_TEXT(struct serve_settings, secret_key_file)},
    {"keys-file", 0, "FILE",
     "Create a key and its buckets for each line of FILE or of $SHOAL_KEYS: ACCESS_KEY SECRET_KEY "
     "BUCKET[/PREFIX][:read|write|owner],...",
     CLI_TEXT(struct serve_settings, keys_file)},
    {"buckets", 0, "NAME,...",
     "Create these buckets, unless they exist. A new one gets the public= and expire= of 'shoal bucket' that follow "
     "its name, as in 'photos public=yes, logs expire=7d'.",
     CLI_TEXT(struct serve_settings, buckets)},
    {"s3-listen", 0, "HOST:PORT", "Serve S3 here (default " S3_ADDRESS ").",
     CLI_TEXT(struct serve_settings, s3_listen)},
    {"web-listen", 0, "HOST:PORT", "Serve the dashboard here (default " WEB_ADDRESS ").",
     CLI_TEXT(struct serve_settings, web_listen)},
    {"dns-listen", 0, "HOST:PORT", "Serve DNS for services here (default off).",
     CLI_TEXT(struct serve_settings, dns_listen)},
    {"etcd-listen", 0, "HOST:PORT", "Serve the API of etcd here (default off).",
     CLI_TEXT(struct serve_settings, etcd_listen)},
    {"probe-listen", 0, "HOST:PORT", "Serve GET /healthz and GET /readyz here (default " PROBE_ADDRESS ").",
     CLI_TEXT(struct serve_settings, probe_listen)},
    {0}};

const struct cli_command command_serve = {
    .name = "serve",
    .summary = "run a node, the S3 gateway and the dashboard together",
    .synopsis = "  shoal serve [-d DIR] [--access-key KEY] [--buckets NAME,...] [OPTION...]\n"
                "  shoal serve check [--probe-listen HOST:PORT]\n",
    .options = options,
    .location_help = "Run the node in DIR, which may be empty or missing.",
    .description =
        "It also takes the options of 'shoal node', such as --join and --zone, and those of 'shoal s3',\n"
        "'shoal web', 'shoal dns' and 'shoal etcd' with a prefix, such as --s3-cert and --web-host. The\n"
        "address 'off' leaves out a gateway or the probes. Each option can be a variable instead:\n"
        "--s3-listen is SHOAL_S3_LISTEN.\n\n"
        "An empty DIR becomes a new swarm, unless an option names a swarm to join. Each node that joins it\n"
        "adds a copy, up to three. The command prints a line that starts with 'serving:' when all processes\n"
        "are ready. 'check' exits with status 0 if /readyz succeeds, and with 1 otherwise.\n\n"
        "A gateway that exits is restarted. If the node exits, so does the command, with the node's status.\n"
        "SIGTERM and SIGINT stop the S3 gateway and the dashboard, then the node, and then etcd and DNS.\n"
        "SIGHUP reopens the logs, and reloads the certificates and the key file of the S3 gateway.\n",
    .opens_dir = true,
    .run = serve_run,
};
