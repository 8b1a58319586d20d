/* shoal service: where services run, and which of them answer. When most instances have gone without a word, it is
 * rather the list that fails than they. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/parse.h"

#include "cli/coord/registration.h"
#include "cli/spaces.h"
#include "cli/term/verb_options.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define SPACE REGISTRATION_LISTED "/"

#define KNOWN_TURN "turn" /* of round-robin; all others there are addresses */
#define LASTS_MS 15000
#define CRITICAL_MS 3600000
#define ANSWER_MS 2000 /* that a leader has before the list is taken as the node knows it */
#define INSTANCES_MAX 4096
#define WEIGHT_MAX 1000

enum {
    OPTION_TAG = 256,
    OPTION_WEIGHT,
    OPTION_CHECK,
    OPTION_EVERY,
    OPTION_FALL,
    OPTION_RISE,
    OPTION_PICK,
    OPTION_TTL,
    OPTION_REMOVE_AFTER,
    OPTION_FOREGROUND,
    OPTION_TIMEOUT,
    OPTION_INSECURE,
    OPTION_JSON
};

struct service_instance {
    char address[HEALTH_ADDRESS_MAX];
    char reason[HEALTH_REASON_SIZE]; /* of the last check; "" without one */
    bool passing, tagged, failed;
    bool lost; /* it has gone without a word */
    uint64_t weight;
};

struct service_command {
    struct cli_args args;
    struct local local;
    struct registration_params given;
    const char *pick;
    uint32_t options; /* that were given */
    bool any;

    struct service_instance *instances; /* ls, resolve */
    uint32_t count;
    bool reads_known;
    bool stale; /* no leader has confirmed the list */
};

static int service_register(struct service_command *s) {
    return registration_run(&s->local, &s->given);
}

static int service_deregister(struct service_command *s) {
    return registration_remove(&s->local, &s->given);
}

/* ---- what there is ----------------------------------------------------------------------------------------------- */

static bool has_tag(const json_t *tags, const json_t *wanted) {
    size_t i, k;
    const json_t *tag, *one;
    json_array_foreach(wanted, i, one) {
        bool found = false;
        json_array_foreach(tags, k, tag) {
            found = found || json_equal(tag, one);
        }
        if (!found) {
            return false;
        }
    }
    return true;
}

static bool is_taken(const struct service_command *s, struct space_text address) {
    bool found = false;
    for (uint32_t i = 0; i < s->count && !found; i++) {
        found = strlen(s->instances[i].address) == address.size &&
                memcmp(s->instances[i].address, address.bytes, address.size) == 0;
    }
    return found;
}

static int take_instance(void *ctx, const struct space_row *row) {
    struct service_command *s = ctx;
    if (s->reads_known && is_taken(s, row->key)) {
        return 0;
    }
    json_t *about = json_loadb((const char *)row->value.bytes, row->value.size, 0, NULL);
    const char *state = json_string_value(json_object_get(about, "state"));
    json_int_t weight = json_integer_value(json_object_get(about, "weight"));
    if (state && s->count < INSTANCES_MAX && row->key.size < HEALTH_ADDRESS_MAX) {
        struct service_instance *i = &s->instances[s->count++];
        *i = (struct service_instance){.passing = strcmp(state, "passing") == 0,
                                       .lost = s->reads_known,
                                       .weight = weight > 0 && weight <= WEIGHT_MAX ? (uint64_t)weight : 1,
                                       .tagged = has_tag(json_object_get(about, "tags"), s->given.tags)};
        memcpy(i->address, row->key.bytes, row->key.size);
        const char *reason = json_string_value(json_object_get(about, "reason"));
        (void)snprintf(i->reason, sizeof(i->reason), "%s", reason ? reason : "");
        i->failed = json_is_true(json_object_get(about, "failed"));
    }
    json_decref(about);
    return 0;
}

static int reach(struct service_command *s) {
    if (local_usable(&s->local)) {
        return 0;
    }
    local_close(&s->local);
    return local_open(&s->local, command_service.name, s->args.dir, -1);
}

static int read_list(struct service_command *s, const char *space) {
    struct space_answer a;
    const struct spaces_read r = {
        .space = space, .keys.span = SPACE_PREFIX, .stale = s->stale, .each = take_instance, .ctx = s};
    int rc = reach(s);
    s->local.patience_ms = s->stale && !s->reads_known ? 0 : ANSWER_MS;
    rc = rc ? rc : spaces_read_all(&s->local, &r, &a);
    s->local.patience_ms = 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int read_instances(struct service_command *s) {
    s->instances = calloc(INSTANCES_MAX, sizeof(*s->instances));
    CHECK(s->instances);
    int rc = read_list(s, s->given.listed);
    if (cli_exit_of(rc) == CLI_UNAVAILABLE) {
        s->stale = true;
        s->count = 0;
        rc = read_list(s, s->given.listed);
    }
    if (rc == 0 && s->stale) {
        cli_error("service %s: no quorum is reachable; using this node's copy of the list, which may be stale",
                  s->given.name);
    }
    if (rc == 0) {
        s->reads_known = true;
        (void)read_list(s, s->given.known); /* the list is worth something without it */
    }
    return rc;
}

static const char *state_of(const struct service_instance *i) {
    return i->lost ? "lost" : i->passing ? "passing" : "critical";
}

static void print_json(const struct service_command *s, const struct service_instance *i) {
    putchar('{');
    format_json_pair(stdout, "address", i->address, strlen(i->address));
    if (i->reason[0] != '\0') {
        putchar(',');
        format_json_pair(stdout, "reason", i->reason, strlen(i->reason));
    }
    printf(",\"state\":\"%s\",\"weight\":%" PRIu64 ",\"stale\":%s}", state_of(i), i->weight,
           s->stale ? "true" : "false");
}

static void print_instance(struct service_command *s, const struct service_instance *i) {
    if (s->given.json) {
        fputs(s->any ? ",\n " : "[", stdout);
        print_json(s, i);
    } else {
        printf("%-8s  %4" PRIu64 "  ", state_of(i), i->weight);
        format_name(stdout, i->address, strlen(i->address));
        if (i->failed) {
            fputs("  ", stdout);
            format_name(stdout, i->reason, strlen(i->reason));
        }
        putchar('\n');
    }
    s->any = true;
}

static void print_service(void *ctx, const struct client_space *e) {
    struct service_command *s = ctx;
    const char *name = e->name.bytes + sizeof(SPACE) - 1;
    if (e->name.size < sizeof(SPACE) || memcmp(e->name.bytes, SPACE, sizeof(SPACE) - 1) != 0 || e->state.keys == 0) {
        return;
    }
    size_t size = e->name.size - (sizeof(SPACE) - 1);
    if (s->given.json) {
        printf(s->any ? ",\n {" : "[{");
        format_json_pair(stdout, "name", name, size);
        printf(",\"instances\":%" PRIu64 "}", e->state.keys);
    } else {
        printf("%6" PRIu64 "  ", e->state.keys);
        format_name(stdout, name, size);
        putchar('\n');
    }
    s->any = true;
}

static int service_ls(struct service_command *s) {
    int rc = s->given.name ? read_instances(s) : spaces_each(&s->local, print_service, s);
    for (uint32_t i = 0; i < s->count && rc == 0; i++) {
        if (s->instances[i].tagged) {
            print_instance(s, &s->instances[i]);
        }
    }
    if (rc == 0 && s->given.json) {
        puts(s->any ? "]" : "[]");
    }
    return rc;
}

/* ---- resolve ----------------------------------------------------------------------------------------------------- */

static uint64_t draw(uint64_t below) {
    uint64_t r = 0;
    CHECK(getrandom(&r, sizeof(r), 0) == sizeof(r));
    return r % below;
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

/* The better of two (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing", 2001). */
static const struct service_instance *pick_fast(const struct service_command *s) {
    if (s->count == 1) {
        return s->instances;
    }
    uint32_t a = (uint32_t)draw(s->count), b = (a + 1 + (uint32_t)draw(s->count - 1)) % s->count;
    uint64_t ms_a = 0, ms_b = 0;
    bool takes_a = health_connect(s->instances[a].address, REGISTRATION_PROBE_MS, &ms_a) == 0;
    bool takes_b = health_connect(s->instances[b].address, REGISTRATION_PROBE_MS, &ms_b) == 0;
    return takes_b && (!takes_a || ms_b < ms_a) ? &s->instances[b] : &s->instances[a];
}

/* The same one for the same key, as long as it is there; and of the others none changes its keys when one goes (Thaler
 * and Ravishankar, "Using Name-Based Mappings to Increase Hit Rates", 1998). */
static const struct service_instance *pick_by_key(const struct service_command *s, const char *key) {
    uint32_t best = 0;
    struct digest highest = {{0}}, d;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct digest_part parts[] = {{s->instances[i].address, strlen(s->instances[i].address) + 1},
                                            {key, strlen(key)}};
        digest_of_parts(parts, 2, &d);
        if (memcmp(&d, &highest, sizeof(d)) > 0) {
            highest = d;
            best = i;
        }
    }
    return &s->instances[best];
}

/* One after the other, whoever asks and wherever. */
static int take_turn(struct service_command *s, uint64_t *ret_turn) {
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_ADD, .keys.key = space_text_of(KNOWN_TURN), .add = 1, .most = INT64_MAX};
    struct space_answer a;
    struct rows_reader rows;
    struct space_row row;
    int rc = reach(s);
    rc = rc ? rc : spaces_ask(&s->local, s->given.known, &step, 1, &a, &rows);
    *ret_turn = rc == 0 && rows_next(&rows, &row) == 0 ? spaces_number(&row) : 0;
    return rc;
}

/* Keeps the passing instances. If there is none and most are lost, it keeps those that passed before they were lost. */
static void choose(struct service_command *s) {
    uint32_t count = 0, lost = 0, tagged = 0, passing = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        tagged += s->instances[i].tagged;
        passing += s->instances[i].tagged && s->instances[i].passing && !s->instances[i].lost;
        lost += s->instances[i].tagged && s->instances[i].lost;
    }
    bool all = passing == 0 && 2 * lost > tagged;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct service_instance *x = &s->instances[i];
        if (x->passing && x->tagged && (all || !x->lost)) {
            s->instances[count++] = *x;
        }
    }
    if (all && count > 0) {
        cli_error("service %s: %" PRIu32 " of %" PRIu32 " instances are lost; using the last known list", s->given.name,
                  lost, tagged);
    }
    s->count = count;
}

static int service_resolve(struct service_command *s) {
    uint64_t turn = 0;
    int rc = read_instances(s);
    if (rc == 0) {
        choose(s);
    }
    uint32_t count = s->count;
    if (rc == 0 && count == 0) {
        (void)snprintf(s->local.error, sizeof(s->local.error),
                       "service %s: no instance is passing; see 'shoal service ls'", s->given.name);
        return ERR_NOT_FOUND;
    }
    if (rc == 0 && !s->stale && strcmp(s->pick, "round-robin") == 0) { /* turns need a leader */
        rc = take_turn(s, &turn);
    }
    if (rc == 0) {
        const struct service_instance *i = turn > 0                             ? &s->instances[turn % count]
                                           : strcmp(s->pick, "random") == 0     ? &s->instances[draw(count)]
                                           : strcmp(s->pick, "least-time") == 0 ? pick_fast(s)
                                           : strncmp(s->pick, "hash=", 5) == 0  ? pick_by_key(s, s->pick + 5)
                                                                                : pick_weighted(s);
        if (s->given.json) {
            print_json(s, i);
        } else {
            format_name(stdout, i->address, strlen(i->address));
        }
        putchar('\n');
    }
    return rc;
}

/* ---- watch ------------------------------------------------------------------------------------------------------- */

struct service_news {
    struct timespec current; /* the last time that the watch was */
    bool cut_off;
};

static void print_change(const struct space_row *row) {
    json_t *about = json_loadb((const char *)row->value.bytes, row->value.size, 0, NULL);
    putchar('{');
    format_json_pair(stdout, "address", row->key.bytes, row->key.size);
    if (row->version > 0 && about) {
        fputs(",\"is\":", stdout);
        (void)json_dumpf(about, stdout, JSON_COMPACT);
    } else {
        fputs(",\"gone\":true", stdout);
    }
    puts("}");
    json_decref(about);
}

static void print_news(struct service_news *n, const struct space_answer *a, struct rows_reader *rows) {
    struct space_row row;
    char since[FORMAT_TIME_MAX];
    if (a->status == 0) {
        (void)clock_gettime(CLOCK_REALTIME, &n->current);
    }
    if (n->cut_off != (a->status != 0)) {
        n->cut_off = !n->cut_off;
        format_date(n->current.tv_sec, since);
        printf("{\"cut_off\":%s,\"since\":\"%s\"}\n", n->cut_off ? "true" : "false", since);
    }
    if (n->cut_off) {
        return;
    }
    if (a->held && a->since == 0) {
        puts("{\"reset\":true}");
    }
    while (rows_next(rows, &row) == 0) {
        print_change(&row);
    }
    if (a->held && !a->more) {
        puts("{\"listed\":true}");
    }
}

static int service_watch(struct service_command *s) {
    const struct client_message m = {.kind = CLIENT_WATCH,
                                     .u.space = {.name = space_text_of(s->given.listed), .keys.span = SPACE_PREFIX}};
    struct client_message answer;
    struct rows_reader rows;
    struct service_news news = {0};
    struct interrupt in;
    (void)clock_gettime(CLOCK_REALTIME, &news.current);
    interrupt_open(&in);
    s->local.interrupt_fd = in.fd;
    int rc = local_send(&s->local, &m);
    while (rc >= 0 && !ferror(stdout) && (rc = local_expect(&s->local, CLIENT_CHANGES, &answer, &rows)) == 0) {
        print_news(&news, &answer.u.answer, &rows);
        (void)fflush(stdout);
    }
    interrupt_close(&in);
    return rc;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct service_verb {
    const char *name;
    int least, most; /* operands, with the verb */
    int (*run)(struct service_command *s);
} verbs[] = {{"register", 3, 3, service_register},
             {"deregister", 3, 3, service_deregister},
             {"ls", 1, 2, service_ls},
             {"resolve", 2, 2, service_resolve},
             {"watch", 2, 2, service_watch}};

static int take_option(struct service_command *s, int option) {
    int rc = 0;
    s->options |= OPTION_BIT(option);
    switch (option) {
    case OPTION_TAG:
        rc = json_array_append_new(s->given.tags, json_string(optarg)) == 0 ? 0 : ERR_INVALID;
        break;
    case OPTION_WEIGHT:
        rc = parse_count(optarg, 1, WEIGHT_MAX, &s->given.weight);
        break;
    case OPTION_CHECK:
        s->given.check = optarg + strspn(optarg, " \t\n");
        break;
    case OPTION_TIMEOUT:
        rc = parse_duration(optarg, &s->given.timeout_ms);
        rc = rc == 0 && (s->given.timeout_ms == 0 || s->given.timeout_ms > CRITICAL_MS) ? ERR_INVALID : rc;
        break;
    case OPTION_INSECURE:
        s->given.insecure = true;
        break;
    case OPTION_EVERY:
        rc = parse_duration(optarg, &s->given.every_ms);
        rc = rc == 0 && s->given.every_ms < 100 ? ERR_INVALID : rc;
        break;
    case OPTION_FALL:
        rc = parse_count(optarg, 1, 100, &s->given.fall);
        break;
    case OPTION_RISE:
        rc = parse_count(optarg, 1, 100, &s->given.rise);
        break;
    case OPTION_TTL:
        rc = spaces_parse_lease(optarg, &s->given.lasts_ms);
        break;
    case OPTION_REMOVE_AFTER:
        rc = parse_duration(optarg, &s->given.critical_ms);
        break;
    case OPTION_FOREGROUND:
        s->given.foreground = true;
        break;
    case OPTION_PICK:
        s->pick = optarg;
        rc = strcmp(optarg, "weighted") == 0 || strcmp(optarg, "random") == 0 || strcmp(optarg, "least-time") == 0 ||
                     strcmp(optarg, "round-robin") == 0 || (strncmp(optarg, "hash=", 5) == 0 && optarg[5] != '\0')
                 ? 0
                 : ERR_INVALID;
        break;
    default:
        s->given.json = true;
    }
    return rc ? cli_refuse(&s->args, "service: invalid option value '%s'", optarg) : CLI_END;
}

static int check_options(struct service_command *s, const struct service_verb *verb) {
    struct registration_params *p = &s->given;
    char reason[HEALTH_REASON_SIZE];
    uint32_t effective = OPTION_BIT(OPTION_JSON);
    if (verb->run == service_register) {
        effective = ~OPTION_BIT(OPTION_PICK);
    } else if (verb->run == service_resolve || (verb->run == service_ls && p->name)) {
        effective |= OPTION_BIT(OPTION_TAG) | (verb->run == service_resolve ? OPTION_BIT(OPTION_PICK) : 0);
    }
    if (p->check && !health_check_validate(p->check, reason)) {
        return cli_refuse(&s->args, "service: --check '%s': %s", p->check, reason);
    }
    if (p->timeout_ms == 0) {
        const uint64_t renewal_ms = p->lasts_ms / SPACES_RENEWALS;
        p->timeout_ms = renewal_ms < REGISTRATION_PROBE_MS ? renewal_ms : REGISTRATION_PROBE_MS;
    }
    return verb_options_check(&s->args, "with this subcommand", 0, s->options & ~effective);
}

static const struct service_verb *check_operands(struct service_command *s) {
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    const struct service_verb *verb = NULL;
    if (cli_expect_operands(&s->args, 1, 3) == CLI_STOP) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        verb = strcmp(verbs[i].name, s->args.operands[0]) == 0 ? &verbs[i] : verb;
    }
    if (!verb) {
        (void)cli_refuse(&s->args,
                         "service: unknown subcommand '%s': expected register, deregister, ls, resolve or watch",
                         s->args.operands[0]);
        return NULL;
    }
    if (cli_expect_operands(&s->args, verb->least, verb->most) == CLI_STOP) {
        return NULL;
    }
    s->given.name = s->args.operand_count > 1 ? s->args.operands[1] : NULL;
    s->given.address = s->args.operand_count > 2 ? s->args.operands[2] : NULL;
    const char *name = s->given.name ? s->given.name : "x";
    (void)snprintf(s->given.listed, sizeof(s->given.listed), SPACE "%s", name);
    s->given.dir = s->args.dir;
    if (s->given.address && !health_split_address(s->given.address, host, port)) {
        (void)cli_refuse(&s->args, "service: invalid address '%s': expected HOST:PORT", s->given.address);
        return NULL;
    }
    return spaces_name(&s->args, REGISTRATION_KNOWN, name, s->given.known) == CLI_STOP ||
                   check_options(s, verb) == CLI_STOP
               ? NULL
               : verb;
}

static int service_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"tag", required_argument, NULL, OPTION_TAG},
                                            {"weight", required_argument, NULL, OPTION_WEIGHT},
                                            {"check", required_argument, NULL, OPTION_CHECK},
                                            {"check-timeout", required_argument, NULL, OPTION_TIMEOUT},
                                            {"check-insecure", no_argument, NULL, OPTION_INSECURE},
                                            {"every", required_argument, NULL, OPTION_EVERY},
                                            {"fall", required_argument, NULL, OPTION_FALL},
                                            {"rise", required_argument, NULL, OPTION_RISE},
                                            {"pick", required_argument, NULL, OPTION_PICK},
                                            {"ttl", required_argument, NULL, OPTION_TTL},
                                            {"remove-after", required_argument, NULL, OPTION_REMOVE_AFTER},
                                            {"foreground", no_argument, NULL, OPTION_FOREGROUND},
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {0}};
    struct service_command s = {.args = {.command = &command_service,
                                         .argc = argc,
                                         .argv = argv,
                                         .short_options = CLI_SHORT_OPTIONS,
                                         .long_options = options},
                                .given = {.lasts_ms = LASTS_MS,
                                          .critical_ms = CRITICAL_MS,
                                          .tags = json_array(),
                                          .weight = 1,
                                          .every_ms = 5000,
                                          .fall = 3,
                                          .rise = 2},
                                .pick = "weighted"};
    int option = CLI_END;
    while ((option = cli_next(&s.args)) >= 0 && take_option(&s, option) == CLI_END) {
    }
    const struct service_verb *verb = option == CLI_END ? check_operands(&s) : NULL;
    int exit_code = s.args.exit;
    if (verb) {
        int rc = local_open(&s.local, command_service.name, s.args.dir, -1);
        rc = rc ? rc : verb->run(&s);
        exit_code = rc ? local_complain(&s.local, rc) : cli_finish_output();
        local_close(&s.local);
    }
    free(s.instances);
    json_decref(s.given.tags);
    return exit_code;
}

const struct cli_command command_service = {
    .name = "service",
    .summary = "register service instances and find a healthy one",
    .usage = "  shoal service [-d DIR] [--json] register NAME HOST:PORT [--tag TAG]... [--weight N]\n"
             "                [--check CHECK] [--every TIME] [--fall N] [--rise N] [--remove-after TIME]\n"
             "                [--check-timeout TIME] [--check-insecure] [--ttl TIME] [--foreground]\n"
             "  shoal service [-d DIR] [--json] deregister NAME HOST:PORT\n"
             "  shoal service [-d DIR] [--json] [--tag TAG]... ls [NAME]\n"
             "  shoal service [-d DIR] [--json] [--tag TAG]... [--pick HOW] resolve NAME\n"
             "  shoal service [-d DIR] watch NAME\n\n"
             "  --tag TAG             Label the instance. With ls and resolve, select instances with all tags.\n"
             "  --weight N            Set the instance's share of 'resolve' results (1 to 1000; default 1).\n"
             "  --check CHECK         Set the health check: 'tcp' connects to HOST:PORT, and tcp://HOST:PORT to\n"
             "                        another address. An http:// or https:// URL must return a status from 200\n"
             "                        to 399. Anything else is a shell command that must exit with 0.\n"
             "  --check-timeout TIME  Fail a check after TIME (at most 1h; default 2s, or a third of --ttl).\n"
             "  --check-insecure      Do not verify the certificate in an https:// check.\n"
             "  --every TIME          Wait TIME between checks (at least 100ms; default 5s).\n"
             "  --fall N              Mark the instance critical after N failed checks in a row (default 3).\n"
             "  --rise N              Mark it passing again after N successful checks in a row (default 2).\n"
             "  --remove-after TIME   Deregister the instance when it has been critical for TIME (default 1h).\n"
             "  --ttl TIME            Mark it lost when its node is unreachable for TIME (2s to 24h; default 15s).\n"
             "  --foreground          Keep running, and deregister when interrupted. Use it in a service manager.\n"
             "  --pick HOW            Choose by 'weighted' (default), 'random', 'least-time' (the faster of two),\n"
             "                        'round-robin' (across all clients) or 'hash=KEY' (stable for each KEY).\n"
             "  --json                Print {address, state, weight, stale, reason}; 'ls' prints a list, or\n"
             "                        [{name, instances}] without a NAME.\n"
             "  -d, --data DIR        Use the node with this data directory.\n\n"
             "'register' returns when the instance is listed. A background process then runs the checks until the\n"
             "instance is deregistered or registered again, or its node drains. A lost instance returns with its\n"
             "node, also after a reboot. An instance without a check always passes. 'ls' shows the reason if the\n"
             "last check failed, and shows a lost instance for ten minutes.\n\n"
             "'resolve' prints the address of one passing instance, or exits with 3 if there is none. It uses the\n"
             "last known list, with a warning, if none passes and more than half are lost, or if there is no\n"
             "quorum for two seconds.\n"
             "\n"
             "'watch' prints {address, is} or {address, gone} for each change. The lines between {reset} and\n"
             "{listed} are the complete list. {cut_off, since} reports when the node loses or regains its quorum.\n",
    .run = service_run,
};
