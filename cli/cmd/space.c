/* shoal space: maps of keys, as things of their own. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "cli/spaces.h"
#include "cli/term/verb_options.h"
#include "crypto/errors.h"

enum { OPTION_JSON = 256, OPTION_ALL };

struct space_command {
    struct cli_args args;
    struct local local;
    const char *space;
    bool json, all, any, found;
};

/* ---- what there is ----------------------------------------------------------------------------------------------- */

static void print_json(const struct client_space *e) {
    const struct space_state *s = &e->state;
    putchar('{');
    format_json_pair(stdout, "name", e->name.bytes, e->name.size);
    printf(",\"keys\":%" PRIu64 ",\"size\":%" PRIu64 ",\"size_max\":%s", s->keys, s->bytes,
           format_json_uint(s->bytes_max).text);
    printf(",\"revision\":%s,\"incarnation\":%s,\"oldest\":%s", format_json_uint(s->revision).text,
           format_json_uint(s->incarnation).text, format_json_uint(s->trimmed).text);
    printf(",\"changes\":%" PRIu64 ",\"changes_size\":%" PRIu64, s->changes, s->past_bytes);
    printf(",\"leases\":%" PRIu64 ",\"late_ends\":%" PRIu64 ",\"watchers\":%" PRIu32 "}", s->leases, s->late_ends,
           e->watchers);
}

static void print_line(void *ctx, const struct client_space *e) {
    struct space_command *c = ctx;
    char size[FORMAT_SIZE_MAX];
    format_size(e->state.bytes, size);
    if (c->json) {
        fputs(c->any ? ",\n " : "[", stdout);
        print_json(e);
    } else {
        printf("%12" PRIu64 "  %10s  ", e->state.keys, size);
        format_name(stdout, e->name.bytes, e->name.size);
        putchar('\n');
    }
    c->any = true;
}

static void print_state(void *ctx, const struct client_space *e) {
    const struct space_command *c = ctx;
    char size[FORMAT_SIZE_MAX], most[FORMAT_SIZE_MAX], past[FORMAT_SIZE_MAX];
    if (c->json) {
        print_json(e);
        putchar('\n');
        return;
    }
    format_size(e->state.bytes, size);
    format_size(e->state.bytes_max, most);
    format_size(e->state.past_bytes, past);
    printf("name      %.*s\nholds     %" PRIu64 " key%s, %s of %s\nrevision  %" PRIu64 "\nremembers %" PRIu64
           " change%s, %s, back to revision %" PRIu64 "\n",
           (int)e->name.size, e->name.bytes, e->state.keys, e->state.keys == 1 ? "" : "s", size, most,
           e->state.revision, e->state.changes, e->state.changes == 1 ? "" : "s", past, e->state.trimmed);
    printf("leases    %" PRIu64 " of %d; %" PRIu64 " ended late\nwatchers  %" PRIu32 " at this node\n", e->state.leases,
           SPACE_LEASES_MAX, e->state.late_ends, e->watchers);
}

static int space_ls(struct space_command *c) {
    int rc = spaces_each(&c->local, print_line, c);
    if (rc == 0 && c->json) {
        puts(c->any ? "]" : "[]");
    }
    return rc;
}

static void print_if_asked(void *ctx, const struct client_space *e) {
    struct space_command *c = ctx;
    if (e->name.size == strlen(c->space) && memcmp(e->name.bytes, c->space, e->name.size) == 0) {
        print_state(c, e);
        c->found = true;
    }
}

static int refuse(struct space_command *c, int status, const char *why) {
    (void)snprintf(c->local.error, sizeof(c->local.error), "space %s %s: %s", c->args.operands[0], c->space, why);
    return status;
}

static int space_stat(struct space_command *c) {
    int rc = spaces_each(&c->local, print_if_asked, c);
    return rc == 0 && !c->found ? refuse(c, ERR_NOT_FOUND, "no such space") : rc;
}

/* ---- what is changed --------------------------------------------------------------------------------------------- */

static int set(struct space_command *c, uint64_t bytes_max, bool removes) {
    const struct client_message m = {
        .kind = CLIENT_SPACE_SET,
        .u.space = {.name = space_text_of(c->space), .bytes_max = bytes_max, .removes = removes}};
    struct client_message answer;
    int rc = local_send(&c->local, &m);
    rc = rc < 0 ? rc : local_expect(&c->local, CLIENT_RESULT, &answer, NULL);
    return rc == ERR_PRECONDITION
               ? refuse(c, rc, "the space still has keys or leases; use --all to remove the keys too")
               : rc;
}

static int space_set(struct space_command *c) {
    const char *text = c->args.operands[2];
    uint64_t bytes_max = 0;
    if (strncmp(text, "size=", 5) != 0 || parse_size(text + 5, &bytes_max) != 0 || bytes_max == 0) {
        return refuse(c, ERR_INVALID, "expected a quota above 0, such as size=256MiB");
    }
    return set(c, bytes_max, false);
}

/* A key with a lease may be somebody's place in a lock: without it a second holder would get in. */
static int refuse_leased(struct space_command *c) {
    return refuse(c, ERR_PRECONDITION, "a key has a lease, as in a held lock; retry when the lease has ended");
}

static int check_unleased(void *ctx, const struct space_row *row) {
    return row->lease != 0 ? refuse_leased(ctx) : 0;
}

/* The keys of one transaction. Each is removed on the condition that it has got no lease meanwhile. */
struct key_removal {
    char keys[SPACE_STEPS_MAX / 2][SPACE_KEY_MAX];
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t count; /* of the steps */
};

static int note_key(void *ctx, const struct space_row *row) {
    struct key_removal *r = ctx;
    const struct space_text key = {memcpy(r->keys[r->count / 2], row->key.bytes, row->key.size), row->key.size};
    r->steps[r->count++] = (struct space_step){.when = SPACE_IF, .kind = SPACE_IF_LEASE, .keys.key = key};
    r->steps[r->count++] = (struct space_step){.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = key};
    return r->count == SPACE_STEPS_MAX ? ERR_EXISTS : 0;
}

static int remove_keys(struct space_command *c) {
    struct key_removal r;
    struct space_answer a;
    struct rows_reader rows;
    const struct spaces_read check = {.space = c->space, .keys.span = SPACE_PREFIX, .each = check_unleased, .ctx = c};
    const struct spaces_read read = {.space = c->space, .keys.span = SPACE_PREFIX, .each = note_key, .ctx = &r};
    int rc = spaces_read_all(&c->local, &check, &a);
    for (bool more = true; rc == 0 && more; more = r.count > 0) {
        r.count = 0;
        rc = spaces_read_all(&c->local, &read, &a);
        if ((rc == 0 || rc == ERR_EXISTS) && r.count > 0) {
            rc = spaces_ask(&c->local, c->space, r.steps, r.count, &a, &rows);
            rc = rc == 0 && !a.held ? refuse_leased(c) : rc;
        }
    }
    return rc;
}

static int space_rm(struct space_command *c) {
    int rc = c->all ? remove_keys(c) : 0;
    return rc ? rc : set(c, 0, true);
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct space_verb {
    const char *name;
    int operands; /* with the verb */
    int (*run)(struct space_command *c);
} verbs[] = {{"ls", 1, space_ls}, {"stat", 2, space_stat}, {"set", 3, space_set}, {"rm", 2, space_rm}};

static int space_run(int argc, char **argv) {
    static const struct option options[] = {
        CLI_LONG_OPTIONS, {"json", no_argument, NULL, OPTION_JSON}, {"all", no_argument, NULL, OPTION_ALL}, {0}};
    struct space_command c = {.args = {.command = &command_space,
                                       .argc = argc,
                                       .argv = argv,
                                       .short_options = CLI_SHORT_OPTIONS,
                                       .long_options = options}};
    const struct space_verb *verb = NULL;
    for (int option; (option = cli_next(&c.args)) != CLI_END;) {
        if (option == CLI_STOP) {
            return c.args.exit;
        }
        c.json |= option == OPTION_JSON;
        c.all |= option == OPTION_ALL;
    }
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]) && c.args.operand_count > 0; i++) {
        verb = strcmp(verbs[i].name, c.args.operands[0]) == 0 ? &verbs[i] : verb;
    }
    if (!verb) {
        (void)cli_refuse(&c.args, "space: expected ls, stat, set or rm");
        return c.args.exit;
    }
    c.space = c.args.operand_count > 1 ? c.args.operands[1] : "x";
    const uint32_t ignored = c.all && verb->run != space_rm ? OPTION_BIT(OPTION_ALL) : 0;
    if (verb_options_check(&c.args, "without 'rm'", 0, ignored) == CLI_STOP ||
        cli_expect_operands(&c.args, verb->operands, verb->operands) == CLI_STOP ||
        spaces_check_name(&c.args, c.space) == CLI_STOP) {
        return c.args.exit;
    }
    int rc = local_open(&c.local, command_space.name, c.args.dir, -1);
    rc = rc ? rc : verb->run(&c);
    int exit_code = rc ? local_complain(&c.local, rc) : cli_finish_output();
    local_close(&c.local);
    return exit_code;
}

const struct cli_command command_space = {
    .name = "space",
    .summary = "list, limit and remove key-value spaces",
    .usage = "  shoal space [-d DIR] [--json] ls\n"
             "  shoal space [-d DIR] [--json] stat SPACE\n"
             "  shoal space [-d DIR] set SPACE size=SIZE\n"
             "  shoal space [-d DIR] rm SPACE [--all]\n\n"
             "  --all           Remove the space's keys too. This is refused while a key has a lease, as the key\n"
             "                  of a held lock does.\n"
             "  --json          Print {name, keys, size, size_max, revision, incarnation, oldest, changes,\n"
             "                  changes_size, leases, late_ends, watchers}. 'late_ends' counts leases that\n"
             "                  expired over a second late, and 'watchers' counts watches on this node.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "A space is an ordered map of keys, created by its first write; 'shoal kv' reads and writes it.\n"
             "Locks, counters, queues and services are stored in spaces named lock/NAME, counter/NAME and so on.\n\n"
             "'set' changes the quota of a space (default 64MiB). Each key counts 64 bytes plus its own size and\n"
             "the size of its value.\n",
    .run = space_run,
};
