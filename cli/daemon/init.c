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
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "node/daemon/datadir.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/placement.h"
#include "dht/ring.h"
#include "node/runtime/bootstrap.h"
#include "node/port/random.h"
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

static int read_arcs(const struct cli_value *v) {
    uint64_t arcs;
    if (parse_count(v->text, 1, 1ull << RING_BITS_MAX, &arcs) != 0 || (arcs & (arcs - 1)) != 0) {
        return cli_refuse(v->args, "--arcs %s: expected a power of two up to %d", v->text, 1 << RING_BITS_MAX);
    }
    ((struct init *)v->state)->bits = (unsigned)__builtin_ctzll(arcs);
    return CLI_END;
}

/* --- the directory ---------------------------------------------------------------------------------------------- */

static int dir_failed(const struct init *i, int error) {
    cli_error("%s", i->dir.error);
    return error;
}

/* Checks the directory before creating any part of a node, so an existing node is left unchanged. */
static int open_dir(struct init *i) {
    struct parts seen;
    char why[INIT_WHY_MAX];
    int rc = datadir_open(&i->dir, i->args->dir, true);
    if (rc != 0) {
        return dir_failed(i, rc);
    }
    datadir_find_parts(&i->dir, &seen);
    enum parts_verdict verdict = parts_judge(&seen, PARTS_FOUND);
    if (verdict == PARTS_REMAKE) {
        rc = datadir_clear(&i->dir);
        if (rc != 0) {
            return dir_failed(i, rc);
        }
        return 0;
    }
    if (verdict == PARTS_MAKE) {
        return 0;
    }
    advice_refused(&seen, verdict, i->dir.path, why, sizeof(why));
    cli_error("%s", why);
    return ERR_REFUSED;
}

static int open_world(struct init *i) {
    int rc = uv_world_init(&i->world);
    i->has_world = rc == 0;
    if (rc != 0) {
        cli_error("cannot start the event loop: %s", err_text(rc));
    }
    return rc;
}

static int make_identity(struct init *i) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    random_fill(i->world.random, seed, sizeof(seed));
    int rc = datadir_create_identity(&i->dir, PARTS_KEY_FOUNDING, seed, &i->identity);
    i->has_identity = rc == 0;
    if (rc != 0) {
        return dir_failed(i, rc);
    }
    return 0;
}

/* --- founding --------------------------------------------------------------------------------------------------- */

static void on_founded(void *ctx, int status, const uint8_t swarm[FOUND_SWARM_SIZE]) {
    struct init *i = ctx;
    CHECK(!i->over);
    i->over = true;
    i->status = status;
    memcpy(i->swarm, swarm, sizeof(i->swarm));
    uv_world_stop(&i->world);
}

static void on_disk_closed(void *ctx) {
    struct init *i = ctx;
    i->disk = NULL;
    uv_world_stop(&i->world);
}

static int write_rows(struct init *i) {
    const struct uv_disk_options options = {.dir = i->dir.path, .capacity = INIT_CAPACITY};
    int rc = uv_disk_open(i->world.loop, &options, &i->disk);
    if (rc != 0) {
        cli_error("%s: cannot create the stores: %s", i->dir.path, err_text(rc));
        return rc;
    }
    const struct bootstrap_params params = {.disk = i->disk,
                                            .random = i->world.random,
                                            .identity = &i->identity,
                                            .bits = i->bits,
                                            .replicas = i->replicas,
                                            .done = on_founded,
                                            .ctx = i};
    rc = bootstrap_new(&params, &i->founding);
    if (rc == 0) {
        while (!i->over) {
            uv_world_run(&i->world);
        }
        rc = i->status;
    }
    if (rc != 0) {
        cli_error("%s: cannot found the swarm: %s; fix the cause and retry 'shoal init'", i->dir.path, err_text(rc));
    }
    return rc;
}

static void close_disk(struct init *i) {
    if (i->disk) {
        uv_disk_close(i->disk, on_disk_closed, i);
    }
    while (i->disk) {
        uv_world_run(&i->world);
    }
}

static int create_parts(struct init *i) {
    TRY(open_dir(i));
    TRY(open_world(i));
    TRY(make_identity(i));
    return write_rows(i);
}

/* Closing the stores makes them durable before the key gets its final name. */
static int found(struct init *i) {
    int rc = create_parts(i);
    close_disk(i);
    if (rc != 0) {
        return rc;
    }
    rc = datadir_finish(&i->dir, PARTS_KEY_FOUNDING);
    if (rc != 0) {
        cli_error("%s", i->dir.error);
    }
    return rc;
}

static int print_result(const struct init *i) {
    char id[HEX_SIZE(IDENTITY_PUBLIC_SIZE)], swarm[HEX_SIZE(FOUND_SWARM_SIZE)];
    hex_encode(i->identity.public_key, IDENTITY_PUBLIC_SIZE, id);
    hex_encode(i->swarm, FOUND_SWARM_SIZE, swarm);
    if (i->json) {
        JSON_LINE(stdout, json_text("swarm", swarm), json_uint("node", 1), json_text("id", id),
                  json_uint("arcs", 1u << i->bits), json_uint("replicas", i->replicas));
    } else {
        printf("founded: swarm %.12s in %s, %u arcs, %u replicas; 'shoal node -d %s' starts its first node\n", swarm,
               i->dir.path, 1u << i->bits, i->replicas, i->dir.path);
    }
    return cli_finish_output();
}

static int init_run(struct cli_args *args) {
    struct init *i = calloc(1, sizeof(*i));
    CHECK(i);
    i->args = args;
    i->dir.fd = i->dir.lock_fd = -1;
    i->replicas = INIT_REPLICAS;
    i->bits = RING_BITS_DEFAULT;
    int exit_code = CLI_FAILED;
    if (cli_parse(args, i) == CLI_STOP || cli_expect_operands(args, 0, 0) == CLI_STOP) {
        exit_code = i->args->exit;
        goto done;
    }
    umask(077);
    if (found(i) == 0) {
        exit_code = print_result(i);
    }
    if (i->has_world) {
        uv_world_release(&i->world);
    }
    bootstrap_free(i->founding);
    if (i->has_identity) {
        identity_release(&i->identity);
    }
    datadir_close(&i->dir);
done:
    free(i);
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
        "lost+found do not count. It is safe to retry an interrupted 'shoal init'.\n",
    .opens_dir = true,
    .run = init_run,
};
