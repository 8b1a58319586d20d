/*
 * shoal init: founds a swarm in a directory. It writes the first rows and exits; 'shoal node' then starts the node.
 *
 * The key file is named identity.founding until everything else is durable. So the directory always holds either a
 * complete node or an unfinished founding, which the next 'shoal init' redoes from the start.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/local/datadir_advice.h"
#include "cli/local/mount_point.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "node/datadir/datadir.h"
#include "node/datadir/disk_needs.h"
#include "cli/term/format.h"
#include "cli/term/logs.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/placement.h"
#include "dht/ring.h"
#include "node/runtime/bootstrap.h"
#include "node/port/random.h"
#include "node/system/machine.h"
#include "node/uv/uv_disk.h"
#include "node/uv/uv_world.h"

#define INIT_REPLICAS 3
/* Applies only while the stores are created. A starting node uses its configured capacity. */
#define INIT_CAPACITY ((uint64_t)1 << 30)
#define INIT_WHY_MAX (CLI_DIR_MAX + 512)

struct init {
    struct cli_args *args;
    unsigned replicas, bits;
    bool json;
    struct datadir dir;
    struct identity identity;
    struct uv_world world;
    struct disk *disk;
    struct founding *founding;
    bool has_identity, has_world;
    bool over;
    int status;
    uint8_t swarm[FOUND_SWARM_SIZE];
};

/* --- options ---------------------------------------------------------------------------------------------------- */

static int read_arcs(const struct cli_value *value) {
    uint64_t arcs;
    if (parse_count(value->text, 1, 1ull << RING_BITS_MAX, &arcs) != 0 || (arcs & (arcs - 1)) != 0) {
        return cli_refuse(value->args, "--arcs %s: expected a power of two up to %d", value->text, 1 << RING_BITS_MAX);
    }
    ((struct init *)value->state)->bits = (unsigned)__builtin_ctzll(arcs);
    return CLI_END;
}

/* --- the directory ---------------------------------------------------------------------------------------------- */

static int dir_failed(const struct init *init, int error) {
    cli_error("%s", init->dir.error);
    return error;
}

/* Checks the directory before creating any part of a node, so an existing node is left unchanged. */
static int open_dir(struct init *init) {
    struct parts seen;
    char why[INIT_WHY_MAX], fault[MOUNT_POINT_TEXT_SIZE];
    if (!datadir_is_node(init->args->dir) && mount_point_refuse_node(init->args->dir, fault)) {
        cli_error("%s", fault);
        return ERR_REFUSED;
    }
    if (!datadir_is_node(init->args->dir) && disk_needs_refuse_node(init->args->dir, why, sizeof(why))) {
        cli_error("%s", why);
        return ERR_REFUSED;
    }
    int rc = datadir_open(&init->dir, init->args->dir, true);
    if (rc != 0) {
        return dir_failed(init, rc);
    }

    datadir_find_parts(&init->dir, &seen);
    enum parts_verdict verdict = parts_judge(&seen, PARTS_FOUND);
    if (verdict == PARTS_REMAKE && advice_is_half_rescued(init->dir.path)) {
        verdict = PARTS_UNFOUNDED; /* 'shoal serve' would otherwise put an empty swarm in its place */
    }
    if (verdict == PARTS_REMAKE) {
        rc = datadir_clear(&init->dir);
        if (rc != 0) {
            return dir_failed(init, rc);
        }
        return 0;
    }
    if (verdict == PARTS_MAKE) {
        return 0;
    }

    advice_refused(&seen, verdict, init->dir.path, why, sizeof(why));
    cli_error("%s", why);
    return ERR_REFUSED;
}

static int open_world(struct init *init) {
    int rc = uv_world_init(&init->world);
    init->has_world = rc == 0;
    if (rc != 0) {
        cli_error("cannot start the event loop: %s", err_text(rc));
    }
    return rc;
}

static int make_identity(struct init *init) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    random_fill(init->world.random, seed, sizeof(seed));
    int rc = datadir_create_identity(&init->dir, PARTS_KEY_FOUNDING, seed, &init->identity);
    init->has_identity = rc == 0;
    if (rc != 0) {
        return dir_failed(init, rc);
    }
    return 0;
}

/* --- founding --------------------------------------------------------------------------------------------------- */

static void on_founded(void *ctx, int status, const uint8_t swarm[FOUND_SWARM_SIZE]) {
    struct init *init = ctx;
    CHECK(!init->over);
    init->over = true;
    init->status = status;
    memcpy(init->swarm, swarm, sizeof(init->swarm));
    uv_world_stop(&init->world);
}

static void on_disk_closed(void *ctx) {
    struct init *init = ctx;
    init->disk = NULL;
    uv_world_stop(&init->world);
}

static int write_rows(struct init *init) {
    const struct uv_disk_options options = {.dir = init->dir.path, .capacity = INIT_CAPACITY};
    int rc = uv_disk_open(init->world.loop, &options, &init->disk);
    if (rc != 0) {
        cli_error("%s: cannot create the stores: %s", init->dir.path, err_text(rc));
        return rc;
    }

    const struct bootstrap_params params = {.disk = init->disk,
                                            .random = init->world.random,
                                            .identity = &init->identity,
                                            .bits = init->bits,
                                            .replicas = init->replicas,
                                            .done = on_founded,
                                            .ctx = init};
    rc = bootstrap_new(&params, &init->founding);
    if (rc == 0) {
        while (!init->over) {
            uv_world_run(&init->world);
        }
        rc = init->status;
    }
    if (rc != 0) {
        cli_error("%s: cannot found the swarm: %s; fix the cause and retry 'shoal init'", init->dir.path, err_text(rc));
    }
    return rc;
}

static void close_disk(struct init *init) {
    if (init->disk) {
        uv_disk_close(init->disk, on_disk_closed, init);
    }
    while (init->disk) {
        uv_world_run(&init->world);
    }
}

static int create_parts(struct init *init) {
    TRY(open_dir(init));
    TRY(open_world(init));
    TRY(make_identity(init));
    return write_rows(init);
}

/* Closing the stores makes them durable before the key gets its final name. */
static int found_swarm(struct init *init) {
    int rc = create_parts(init);
    close_disk(init);
    if (rc != 0) {
        return rc;
    }
    rc = datadir_finish(&init->dir, PARTS_KEY_FOUNDING);
    if (rc != 0) {
        cli_error("%s", init->dir.error);
    }
    return rc;
}

static int print_result(const struct init *init) {
    char id[HEX_SIZE(IDENTITY_PUBLIC_SIZE)], swarm[HEX_SIZE(FOUND_SWARM_SIZE)];
    hex_encode(init->identity.public_key, IDENTITY_PUBLIC_SIZE, id);
    hex_encode(init->swarm, FOUND_SWARM_SIZE, swarm);
    if (sys_preview_name()) {
        cli_warning(PREVIEW_WARNING "; keep a backup, or found the swarm on Linux", sys_preview_name());
    }
    if (init->json) {
        JSON_LINE(stdout, json_text("swarm", swarm), json_uint("node", 1), json_text("id", id),
                  json_uint("arcs", 1u << init->bits), json_uint("replicas", init->replicas));
    } else {
        cli_print_line(stdout, "founded: swarm %.12s in %s, %u arcs, %u replicas; 'shoal node%s' starts its first node",
                       swarm, init->dir.path, 1u << init->bits, init->replicas, DIR_OPTION(init->dir.path));
    }
    return cli_finish_output();
}

static int init_run(struct cli_args *args) {
    struct init *init = calloc(1, sizeof(*init));
    CHECK(init);
    init->args = args;
    init->dir.fd = init->dir.lock_fd = -1;
    init->replicas = INIT_REPLICAS;
    init->bits = RING_BITS_DEFAULT;
    int exit_code = CLI_FAILED;
    if (cli_parse(args, init) == CLI_STOP || cli_expect_operands(args, 0, 0) == CLI_STOP) {
        exit_code = init->args->exit;
        goto done;
    }

    umask(077);
    if (found_swarm(init) == 0) {
        exit_code = print_result(init);
    }
    if (init->has_world) {
        uv_world_release(&init->world);
    }
    bootstrap_free(init->founding);
    if (init->has_identity) {
        identity_release(&init->identity);
    }
    datadir_close(&init->dir);
done:
    free(init);
    return exit_code;
}

static const struct cli_option options[] = {
    {"replicas", 0, "N", "Keep N copies of all data, from 1 to 7 (default: 3).",
     CLI_COUNT(struct init, replicas, 1, PLACEMENT_REPLICAS_MAX),
     .refusal = "--replicas {value}: expected a number from 1 to {most}"},
    {"arcs", 0, "N", "Divide the data into N arcs, a power of two (default: 1024).", .read = read_arcs},
    {"json", 0, NULL, "Print one object with the fields swarm, node, id, arcs and replicas.",
     CLI_FLAG(struct init, json)},
    {0}};

const struct cli_command command_init = {
    .name = "init",
    .summary = "found a new swarm in a directory",
    .synopsis = "  shoal init [-d DIR] [--replicas N] [--arcs N] [--json]\n",
    .options = options,
    .location_help = "Create the swarm's first node in DIR, which must be empty or missing.",
    .description =
        "The command writes the node's key and stores, then exits. Start the node with 'shoal node -d DIR'.\n"
        "For a system service, use 'shoal setup' instead. The number of arcs cannot be changed later.\n\n"
        "A directory that holds a node or other files is refused and left unchanged; hidden files and\n"
        "a system's own, such as lost+found or @eaDir, do not count. It is safe to retry an interrupted\n"
        "'shoal init'.\n",
    .opens_dir = true,
    .run = init_run,
};
