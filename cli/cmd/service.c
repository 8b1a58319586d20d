/* shoal service: registers service instances, and finds a healthy one. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/coord/registration.h"
#include "cli/coord/service_instance.h"
#include "cli/coord/space_args.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/system/entropy.h"
#include "node/system/system.h"

#define SPACES "service/"
#define COUNTERS "counter/"
#define RENEWALS 3 /* within --ttl */
#define CHECK_TIMEOUT_MAX_MS 3600000
#define INSTANCES_MAX 4096
#define PICK_HASH "hash="
#define TURN_SUFFIX "/turn-"
#define TURN_HASH_SIZE 8 /* bytes */
#define TURN_NAME_MAX (SHOAL_SPACE_NAME_MAX - sizeof(COUNTERS TURN_SUFFIX) - HEX_SIZE(TURN_HASH_SIZE))

struct service_command {
    struct cli_args *args;
    struct shoal *shoal; /* closing it frees the operations of a subcommand */
    struct registration_params given;
    const char *pick;
    struct json_writer list;

    struct service_instance *instances; /* ls, resolve */
    uint32_t count;
    bool stale; /* no leader has confirmed the list */
};

static int service_register(struct service_command *s) {
    shoal_close(s->shoal); /* the connection has only shown that the node runs */
    s->shoal = NULL;
    return registration_run(&s->given);
}

static int service_deregister(struct service_command *s) {
    TRY(cli_finish(shoal_service_deregister(s->shoal, s->given.name, s->given.address)));
    if (s->given.json) {
        registration_print_state(&s->given, "gone");
    }
    return CLI_DONE;
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

static int read_instances(struct service_command *s, struct shoal_op *op) {
    const struct shoal_instance *listed;
    s->instances = calloc(INSTANCES_MAX, sizeof(*s->instances));
    CHECK(s->instances);
    int rc = shoal_service_is_stale(op, &s->stale);
    if (rc != 0) {
        return cli_report(op, rc);
    }

    while ((rc = shoal_service_next(op, &listed)) == 0) {
        if (s->count < INSTANCES_MAX && service_instance_read(listed, s->given.tags, &s->instances[s->count])) {
            s->count++;
        }
    }
    if (rc == SHOAL_DONE && s->stale) {
        cli_log("service %s: no quorum is reachable; using this node's copy of the list, which may be stale",
                s->given.name);
    }
    return cli_report(op, rc);
}

static void print_instance(struct service_command *s, const struct service_instance *instance) {
    if (s->given.json) {
        service_instance_print_json(&s->list, instance, s->stale);
    } else {
        printf("%-8s  %4" PRIu64 "  ", service_instance_state(instance), instance->weight);
        format_name(stdout, instance->address, strlen(instance->address));
        if (instance->failed) {
            fputs("  ", stdout);
            format_name(stdout, instance->reason, strlen(instance->reason));
        }
        putchar('\n');
    }
}

static void print_service(struct service_command *s, const struct shoal_space *space) {
    if (strlen(space->name) <= strlen(SPACES) || strncmp(space->name, SPACES, strlen(SPACES)) != 0) {
        return;
    }
    if (space->keys == 0) {
        return;
    }
    const char *name = space->name + strlen(SPACES);
    const size_t size = strlen(name);
    if (s->given.json) {
        JSON_PUT_OBJECT(&s->list, NULL, json_text("name", name), json_uint("instances", space->keys));
    } else {
        printf("%6" PRIu64 "  ", space->keys);
        format_name(stdout, name, size);
        putchar('\n');
    }
}

static int list_services(struct service_command *s) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list(s->shoal);
    int rc;
    while ((rc = shoal_space_next(op, &space)) == 0) {
        print_service(s, space);
    }
    return cli_report(op, rc);
}

/* The node logs a warning for each request that it denies, so optional requests depend on the login's rights. This
 * lookup shares the round trip of the instances, and is freed with the handle. */
static struct shoal_op *request_rights(const struct service_command *s) {
    if (!shoal_is_remote(s->shoal)) {
        return NULL;
    }
    return shoal_rights(s->shoal);
}

static const struct shoal_client *await_rights(struct shoal_op *lookup) {
    static const struct shoal_client unlimited = {.access = SHOAL_ACCESS_WRITE};
    const struct shoal_client *rights;
    if (!lookup || shoal_rights_result(lookup, &rights) != 0) {
        return &unlimited;
    }
    return rights;
}

/* The lookup of the last removal shares the listing's second round trip. The handle frees an unused one. */
static int service_ls(struct service_command *s) {
    struct shoal_op *removal = NULL;
    s->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    if (s->given.name) {
        struct shoal_op *listing = shoal_service_list(s->shoal, s->given.name);
        if (await_rights(request_rights(s))->prefix_count == 0) {
            removal = registration_request_removal(s->shoal, s->given.name);
        }
        TRY(read_instances(s, listing));
    } else {
        TRY(list_services(s));
    }
    for (uint32_t i = 0; i < s->count; i++) {
        if (s->instances[i].tagged) {
            print_instance(s, &s->instances[i]);
        }
    }
    if (s->given.json) {
        json_end(&s->list);
    }
    if (removal && s->count == 0 && !s->stale) {
        registration_note_removal(removal, s->given.name);
    }
    return CLI_DONE;
}

/* ---- resolve ----------------------------------------------------------------------------------------------------- */

static uint64_t draw(uint64_t below) {
    uint64_t number = 0;
    entropy_fill(&number, sizeof(number));
    return number % below;
}

static const struct service_instance *pick_weighted(const struct service_command *s) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        sum += s->instances[i].weight;
    }
    uint64_t at = draw(sum);
    uint32_t i = 0;
    while (at >= s->instances[i].weight) {
        at -= s->instances[i++].weight;
    }
    return &s->instances[i];
}

/*
 * Probes two random instances and picks the one that connects faster (Mitzenmacher, "The Power of Two Choices in
 * Randomized Load Balancing", 2001).
 */
static const struct service_instance *pick_fast(const struct service_command *s) {
    if (s->count == 1) {
        return s->instances;
    }
    uint32_t a = (uint32_t)draw(s->count);
    uint32_t b = (a + 1 + (uint32_t)draw(s->count - 1)) % s->count;
    uint64_t ms_a = 0, ms_b = 0;
    bool takes_a = health_connect(s->instances[a].address, REGISTRATION_PROBE_MS, &ms_a) == 0;
    bool takes_b = health_connect(s->instances[b].address, REGISTRATION_PROBE_MS, &ms_b) == 0;
    return takes_b && (!takes_a || ms_b < ms_a) ? &s->instances[b] : &s->instances[a];
}

/*
 * Rendezvous hashing: a key keeps its instance while that exists, and removing an instance moves only its own keys
 * (Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit Rates", 1998).
 */
static const struct service_instance *pick_by_key(const struct service_command *s, const char *key) {
    uint32_t best = 0;
    struct digest highest = {{0}}, digest;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct digest_part parts[] = {{s->instances[i].address, strlen(s->instances[i].address) + 1},
                                            {key, strlen(key)}};
        digest_of_parts(parts, 2, &digest);
        if (memcmp(&digest, &highest, sizeof(digest)) > 0) {
            highest = digest;
            best = i;
        }
    }
    return &s->instances[best];
}

/* The name is the same for any order of the tags. It starts with that of the service, so that the same prefixes cover
 * it. */
static void name_counter(const struct service_command *s, char out[SHOAL_SPACE_NAME_MAX]) {
    char hash[HEX_SIZE(TURN_HASH_SIZE)];
    struct digest digest;
    json_t *set = json_object(), *tag;
    size_t i;
    json_array_foreach(s->given.tags, i, tag) {
        CHECK(json_object_set_new(set, json_string_value(tag), json_string(s->given.name)) == 0);
    }
    char *text = json_dumps(set, JSON_COMPACT | JSON_SORT_KEYS);
    CHECK(text);
    digest_of_parts(&(const struct digest_part){text, strlen(text)}, 1, &digest);
    hex_encode(digest.bytes, TURN_HASH_SIZE, hash);
    free(text);
    json_decref(set);

    size_t size = strnlen(s->given.name, TURN_NAME_MAX);
    while (!cbor_is_text((const uint8_t *)s->given.name, size)) {
        size--; /* A long name was cut within a character. */
    }
    (void)snprintf(out, SHOAL_SPACE_NAME_MAX, "%.*s" TURN_SUFFIX "%s", (int)size, s->given.name, hash);
}

static bool may_cover_counter(const char *const *prefixes, size_t count, const char *counter) {
    for (size_t i = 0; i < count; i++) {
        const size_t skipped = strncmp(prefixes[i], COUNTERS, strlen(COUNTERS)) == 0 ? strlen(COUNTERS) : 0;
        if (strncmp(counter, prefixes[i] + skipped, strlen(prefixes[i] + skipped)) == 0) {
            return true;
        }
    }
    return false;
}

static bool may_count(const struct shoal_client *rights, const char *counter) {
    if (rights->access == SHOAL_ACCESS_READ) {
        return may_cover_counter(rights->write_prefixes, rights->write_prefix_count, counter);
    }
    return rights->prefix_count == 0 || may_cover_counter(rights->prefixes, rights->prefix_count, counter);
}

/* Advances the round-robin counter of the selected tags. If the login's prefixes do not cover that, it advances the
 * counter of the service. A login that may only read gets a random turn. */
static int next_turn(struct service_command *s, const struct shoal_client *rights, uint64_t *ret_turn) {
    char name[SHOAL_SPACE_NAME_MAX];
    if (rights->access == SHOAL_ACCESS_READ && rights->write_prefix_count == 0) {
        *ret_turn = draw(s->count);
        return CLI_DONE;
    }

    name_counter(s, name);
    if (json_array_size(s->given.tags) > 0 && may_count(rights, name)) {
        int64_t turn = 0;
        struct shoal_op *add = shoal_counter_add(s->shoal, name, 1, NULL);
        const int rc = shoal_counter_value(add, &turn, NULL);
        if (rc != SHOAL_ERR_DENIED) {
            *ret_turn = (uint64_t)turn;
            return cli_report(add, rc);
        }
    }

    const struct shoal_key *key;
    struct shoal_op *op = shoal_service_turn(s->shoal, s->given.name);
    const int rc = shoal_key_next(op, &key);
    if (rc == SHOAL_ERR_DENIED) {
        *ret_turn = draw(s->count);
        return CLI_DONE;
    }
    *ret_turn = rc == 0 ? strtoull(key->value, NULL, 10) : 0;
    return cli_report(op, rc);
}

/* Keeps the passing instances. If there is none and most are lost, it keeps those that passed before they were lost. */
static void keep_candidates(struct service_command *s) {
    uint32_t count = 0, lost = 0, tagged = 0, passing = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct service_instance *instance = &s->instances[i];
        if (!instance->tagged) {
            continue;
        }
        tagged++;
        if (instance->lost) {
            lost++;
        } else if (instance->passing) {
            passing++;
        }
    }

    bool uses_lost = passing == 0 && 2 * lost > tagged;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct service_instance *instance = &s->instances[i];
        if (instance->passing && instance->tagged && (uses_lost || !instance->lost)) {
            s->instances[count++] = *instance;
        }
    }
    if (uses_lost && count > 0) {
        cli_log("service %s: %" PRIu32 " of %" PRIu32 " instances are lost; using the last known list", s->given.name,
                lost, tagged);
    }
    s->count = count;
}

static const struct service_instance *pick_instance(struct service_command *s) {
    if (strcmp(s->pick, "random") == 0) {
        return &s->instances[draw(s->count)];
    }
    if (strcmp(s->pick, "least-time") == 0) {
        return pick_fast(s);
    }
    if (strncmp(s->pick, PICK_HASH, strlen(PICK_HASH)) == 0) {
        return pick_by_key(s, s->pick + strlen(PICK_HASH));
    }
    return pick_weighted(s);
}

static int service_resolve(struct service_command *s) {
    uint64_t turn = 0;
    const bool takes_turns = strcmp(s->pick, "round-robin") == 0;
    struct shoal_op *rights_lookup = NULL;
    if (takes_turns) {
        rights_lookup = request_rights(s);
    }
    TRY(read_instances(s, shoal_service_list(s->shoal, s->given.name)));
    keep_candidates(s);
    if (s->count == 0) {
        cli_error("service %s: no instance is passing; see 'shoal service ls'", s->given.name);
        return CLI_NOT_FOUND;
    }

    const struct service_instance *instance;
    if (!s->stale && takes_turns) { /* the shared counter needs a leader */
        TRY(next_turn(s, await_rights(rights_lookup), &turn));
        instance = &s->instances[turn % s->count];
    } else {
        instance = pick_instance(s);
    }
    if (s->given.json) {
        service_instance_print_json(JSON_TO(stdout), instance, s->stale);
    } else {
        format_name(stdout, instance->address, strlen(instance->address));
        putchar('\n');
    }
    return CLI_DONE;
}

/* ---- watch ------------------------------------------------------------------------------------------------------- */

struct service_watch_state {
    uint64_t current_ms; /* when the watch was last known to be current */
    bool cut_off;
};

static void print_change(const struct shoal_key *key) {
    json_t *about = json_loadb(key->value, key->value_size, 0, NULL);
    struct json_writer writer = json_begin_object(stdout);
    JSON_PUT(&writer, json_sized_text("address", key->key, key->key_size));
    if (key->version > 0 && about) {
        (void)json_dumpf(about, json_start_value(&writer, "is"), JSON_COMPACT);
    } else {
        JSON_PUT(&writer, json_bool("gone", true));
    }
    json_end(&writer);
    json_decref(about);
}

static void print_event(struct service_watch_state *state, const struct shoal_watch_event *event) {
    const bool cut_off = event->kind == SHOAL_WATCH_CUT_OFF;
    if (!cut_off) {
        state->current_ms = sys_wall_ms();
    }
    if (state->cut_off != cut_off) {
        state->cut_off = cut_off;
        JSON_LINE(stdout, json_bool("cut_off", cut_off), json_time("since", state->current_ms));
    }
    if (event->kind == SHOAL_WATCH_RESET) {
        JSON_LINE(stdout, json_bool("reset", true));
    } else if (event->kind == SHOAL_WATCH_KEY) {
        print_change(event->key);
    } else {
        if (event->listed) {
            JSON_LINE(stdout, json_bool("listed", true));
        }
        (void)fflush(stdout);
    }
}

static int service_watch(struct service_command *s) {
    char space[SHOAL_SPACE_NAME_MAX + 1];
    const struct shoal_watch_event *event;
    struct service_watch_state state = {.current_ms = sys_wall_ms()};
    struct interrupt interrupt;
    int rc = 0;
    (void)snprintf(space, sizeof(space), SPACES "%s", s->given.name);
    interrupt_open(&interrupt);
    (void)shoal_set_interrupt(s->shoal, interrupt.fd);

    struct shoal_op *op = shoal_watch(s->shoal, space, "", NULL);
    while (!ferror(stdout)) {
        rc = shoal_watch_next(op, &event);
        if (rc != 0) {
            break;
        }
        print_event(&state, event);
    }

    (void)shoal_set_interrupt(s->shoal, -1);
    interrupt_close(&interrupt);
    return cli_report(op, rc);
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct service_verb {
    const char *name;
    const char *wanted;                    /* the operands that follow it */
    int least, most;                       /* operands, with the verb */
    int (*run)(struct service_command *s); /* returns the exit status */
} verbs[] = {{"register", "NAME HOST:PORT", 3, 3, service_register},
             {"deregister", "NAME HOST:PORT", 3, 3, service_deregister},
             {"ls", "", 1, 2, service_ls},
             {"resolve", "NAME", 2, 2, service_resolve},
             {"watch", "NAME", 2, 2, service_watch}};

static int read_tag(const struct cli_value *value) {
    const struct service_command *s = value->state;
    if (json_array_append_new(s->given.tags, json_string(value->text)) != 0) {
        return cli_refuse_value(value);
    }
    return CLI_END;
}

static int read_check(const struct cli_value *value) {
    *(const char **)value->field = value->text + strspn(value->text, " \t\n");
    return CLI_END;
}

static int read_remove_after(const struct cli_value *value) {
    if (strcasecmp(value->text, "never") != 0 && strcasecmp(value->text, "forever") != 0) {
        return cli_read_duration(value);
    }
    *(uint64_t *)value->field = SHOAL_FOREVER;
    return CLI_END;
}

static int read_pick(const struct cli_value *value) {
    const char *how = value->text;
    const bool known = strcmp(how, "weighted") == 0 || strcmp(how, "random") == 0 || strcmp(how, "least-time") == 0 ||
                       strcmp(how, "round-robin") == 0 ||
                       (strncmp(how, PICK_HASH, strlen(PICK_HASH)) == 0 && how[strlen(PICK_HASH)] != '\0');
    if (!known) {
        return cli_refuse_value(value);
    }
    return cli_read_text(value);
}

static int check_options(struct service_command *s, const struct service_verb *verb) {
    struct registration_params *given = &s->given;
    char reason[HEALTH_REASON_SIZE];
    const bool selects = verb->run == service_ls && given->name;
    const char *effective;
    if (verb->run == service_resolve) {
        effective = "json tag pick";
    } else if (selects) {
        effective = "json tag";
    } else {
        effective = "json";
    }

    uint64_t ignored;
    if (verb->run == service_register) {
        ignored = cli_given(s->args, "pick");
    } else {
        ignored = cli_given_except(s->args, effective);
    }
    if (given->check && !health_check_validate(given->check, reason)) {
        return cli_refuse(s->args, "service: --check '%s': %s", given->check, reason);
    }
    if (given->timeout_ms == 0) {
        const uint64_t renewal_ms = given->ttl_ms / RENEWALS;
        given->timeout_ms = MIN(renewal_ms, REGISTRATION_PROBE_MS);
    }
    return cli_check_options(s->args, "with this subcommand", 0, ignored);
}

static const struct service_verb *check_operands(struct service_command *s) {
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    const struct service_verb *verb = NULL;
    if (cli_need_operands(s->args, 1, 3, "register, deregister, ls, resolve or watch") == CLI_STOP) {
        return NULL;
    }
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (strcmp(verbs[i].name, s->args->operands[0]) == 0) {
            verb = &verbs[i];
        }
    }

    if (!verb) {
        (void)cli_refuse(s->args,
                         "service: unknown subcommand '%s': expected register, deregister, ls, resolve or watch",
                         s->args->operands[0]);
        return NULL;
    }
    if (cli_need_operands(s->args, verb->least, verb->most, verb->wanted) == CLI_STOP) {
        return NULL;
    }

    s->given.name = s->args->operand_count > 1 ? s->args->operands[1] : NULL;
    s->given.address = s->args->operand_count > 2 ? s->args->operands[2] : NULL;
    const char *name = s->given.name ? s->given.name : "x";
    s->given.args = s->args;
    s->given.dir = s->args->dir;
    if (s->given.address && !health_split_address(s->given.address, host, port)) {
        (void)cli_refuse(s->args, "service: invalid address '%s': expected HOST:PORT", s->given.address);
        return NULL;
    }
    if (space_args_check_object(s->args, "known-service", name) == CLI_STOP) {
        return NULL;
    }
    if (check_options(s, verb) == CLI_STOP) {
        return NULL;
    }
    return verb;
}

static int run_verb(struct service_command *s) {
    if (cli_parse(s->args, s) == CLI_STOP) {
        return s->args->exit;
    }
    const struct service_verb *verb = check_operands(s);
    if (!verb) {
        return s->args->exit;
    }
    if (verb->run == service_watch) {
        TRY(cli_connect_lasting(s->args, &s->shoal));
    } else {
        TRY(cli_connect(s->args, NULL, -1, &s->shoal));
    }
    TRY(verb->run(s));
    return cli_finish_output();
}

static int service_run(struct cli_args *args) {
    struct service_command s = {.args = args,
                                .given = {.ttl_ms = SHOAL_TTL_DEFAULT_MS,
                                          .critical_ms = SHOAL_FOREVER,
                                          .tags = json_array(),
                                          .weight = 1,
                                          .every_ms = 5000,
                                          .fall = 3,
                                          .rise = 2},
                                .pick = "weighted"};
    const int exit_code = run_verb(&s);
    shoal_close(s.shoal);
    free(s.instances);
    json_decref(s.given.tags);
    return exit_code;
}

#define TAKES(what) .refusal = "service: invalid option value '{value}': --{option} takes " what

static const struct cli_option options[] = {
    {"tag", 0, "TAG", "Label the instance. With ls and resolve, select instances with all tags.", .read = read_tag,
     TAKES("UTF-8 text")},
    {"weight", 0, "N", "Set the instance's share of 'resolve' results (1 to 1000; default 1).",
     CLI_COUNT(struct service_command, given.weight, 1, SERVICE_WEIGHT_MAX), TAKES("a number from 1 to {most}")},
    {"check", 0, "CHECK",
     "Set the health check: 'tcp' connects to HOST:PORT, and tcp://HOST:PORT to another address. An http:// or "
     "https:// URL must return a status from 200 to 399. Anything else is a shell command that must exit with 0.",
     CLI_FIELD(read_check, const char *, struct service_command, given.check)},
    {"check-timeout", 0, "TIME", "Fail a check after TIME (at most 1h; default 2s, or a third of --ttl).",
     CLI_DURATION(struct service_command, given.timeout_ms, 1, CHECK_TIMEOUT_MAX_MS),
     TAKES("a time of at most 1h, such as 2s")},
    {"check-insecure", 0, NULL, "Do not verify the certificate in an https:// check.",
     CLI_FLAG(struct service_command, given.insecure)},
    {"every", 0, "TIME", "Wait TIME between checks (at least 100ms; default 5s).",
     CLI_DURATION(struct service_command, given.every_ms, 100, UINT64_MAX),
     TAKES("a time of at least 100ms, such as 5s")},
    {"fall", 0, "N", "Mark the instance critical after N failed checks in a row (default 3).",
     CLI_COUNT(struct service_command, given.fall, 1, 100), TAKES("a number from 1 to {most}")},
    {"rise", 0, "N", "Mark it passing again after N successful checks in a row (default 2).",
     CLI_COUNT(struct service_command, given.rise, 1, 100), TAKES("a number from 1 to {most}")},
    {"remove-after", 0, "TIME", "Deregister the instance for good when it has been critical for TIME (default never).",
     CLI_INTEGER(read_remove_after, struct service_command, given.critical_ms, 0, UINT64_MAX),
     TAKES("a time such as 1h, or never")},
    {"ttl", 0, "TIME", "Mark it lost when its node is unreachable for TIME (2s to 24h; default 15s).",
     CLI_DURATION(struct service_command, given.ttl_ms, SHOAL_TTL_MIN_MS, SHOAL_TTL_MAX_MS),
     TAKES("a time from 2s to 24h")},
    {"foreground", 0, NULL, "Keep running, and deregister when interrupted. Use it in a service manager.",
     CLI_FLAG(struct service_command, given.foreground)},
    {"pick", 0, "HOW",
     "Choose by 'weighted' (default), 'random', 'least-time' (the faster of two), 'round-robin' (across all clients "
     "with the same tags; random for a login that may only read) or 'hash=KEY' (stable for each KEY).",
     CLI_FIELD(read_pick, const char *, struct service_command, pick),
     TAKES("weighted, random, least-time, round-robin or hash=KEY")},
    {"json", 0, NULL,
     "Print {address, state, weight, stale, reason}; 'ls' prints a list, or [{name, instances}] without a NAME.",
     CLI_FLAG(struct service_command, given.json)},
    {0}};

const struct cli_command command_service = {
    .name = "service",
    .summary = "register service instances and find a healthy one",
    .synopsis = "  shoal service [-d DIR] [--json] register NAME HOST:PORT [--tag TAG]... [--weight N]\n"
                "                [--check CHECK] [--every TIME] [--fall N] [--rise N] [--remove-after TIME]\n"
                "                [--check-timeout TIME] [--check-insecure] [--ttl TIME] [--foreground]\n"
                "  shoal service [-d DIR] [--json] deregister NAME HOST:PORT\n"
                "  shoal service [-d DIR] [--json] [--tag TAG]... ls [NAME]\n"
                "  shoal service [-d DIR] [--json] [--tag TAG]... [--pick HOW] resolve NAME\n"
                "  shoal service [-d DIR] watch NAME\n",
    .options = options,
    .description =
        "'register' returns when the instance is listed. A background process then runs the checks until the\n"
        "instance is deregistered or registered again, or its node drains. A lost instance returns with its\n"
        "node, also after a reboot. An instance without a check always passes. 'ls' shows the reason if the\n"
        "last check failed, and shows a lost instance for ten minutes. The node logs each instance that is\n"
        "deregistered without a command, and 'ls' names the last one if the service has none left.\n\n"
        "'resolve' prints the address of one passing instance, or exits with 3 if there is none. It uses the\n"
        "last known list, with a warning, if none passes and more than half are lost, or if there is no\n"
        "quorum for two seconds.\n\n"
        "'watch' prints {address, is} or {address, gone} for each change. The lines between {reset} and\n"
        "{listed} are the complete list. {cut_off, since} reports when the node loses or regains its quorum.\n",
    .run = service_run,
};
