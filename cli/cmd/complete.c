/* Lists the names and settings that complete an operand. */
#include "cli/cmd/complete.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/bucket/text.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/habits.h"
#include "cli/term/name_args.h"
#include "cli/term/setting_args.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "dht/members.h"
#include "node/base/name_escape.h"

#define TIMEOUT_SECONDS 2
#define CANDIDATES_MAX 500 /* from one listing */
#define OPERAND_PLACES 3
// clang-format off
#define ALL(kind) {(kind), (kind), (kind)}
// clang-format on

enum operand_kind {
    OPERAND_OTHER, /* has no candidates */
    OPERAND_LOCAL,
    OPERAND_NODE_SETTING,
    OPERAND_SWARM_SETTING,
    OPERAND_BUCKET_SETTING,
    OPERAND_NEW_BUCKET_SETTING,
    OPERAND_SPACE_SETTING,
    OPERAND_STORED, /* From here on, the candidates come from the swarm. */
    OPERAND_BOTH,
    OPERAND_NODE,
    OPERAND_BUCKET,
    OPERAND_CLIENT,
    OPERAND_SPACE,
    OPERAND_OBJECT, /* the space COMMAND/NAME */
};

/* The first matching row counts. A command without a row has only operands of the kind OPERAND_OTHER. */
static const struct operand_row {
    const struct cli_command *command;
    const char *verb;                         /* the first operand; NULL: any */
    enum operand_kind places[OPERAND_PLACES]; /* the last one repeats */
} rows[] = {
    {&command_put, NULL, {OPERAND_LOCAL, OPERAND_BOTH, OPERAND_BOTH}},
    {&command_get, NULL, {OPERAND_STORED, OPERAND_BOTH, OPERAND_BOTH}},
    {&command_sync, NULL, {OPERAND_LOCAL, OPERAND_STORED, OPERAND_STORED}},
    {&command_check, NULL, {OPERAND_LOCAL, OPERAND_STORED, OPERAND_STORED}},
    {&command_cat, NULL, ALL(OPERAND_STORED)},
    {&command_cp, NULL, ALL(OPERAND_STORED)},
    {&command_mv, NULL, ALL(OPERAND_STORED)},
    {&command_compose, NULL, ALL(OPERAND_STORED)},
    {&command_ls, NULL, ALL(OPERAND_STORED)},
    {&command_du, NULL, ALL(OPERAND_STORED)},
    {&command_rm, NULL, ALL(OPERAND_STORED)},
    {&command_undo, NULL, ALL(OPERAND_STORED)},
    {&command_stat, NULL, ALL(OPERAND_STORED)},
    {&command_share, NULL, ALL(OPERAND_STORED)},
    {&command_mount, NULL, {OPERAND_BUCKET, OPERAND_LOCAL}},

    {&command_bucket, "create", {OPERAND_OTHER, OPERAND_OTHER, OPERAND_NEW_BUCKET_SETTING}},
    {&command_bucket, "set", {OPERAND_OTHER, OPERAND_BUCKET, OPERAND_BUCKET_SETTING}},
    {&command_bucket, "key", {OPERAND_OTHER, OPERAND_OTHER, OPERAND_BUCKET}},
    {&command_bucket, NULL, {OPERAND_OTHER, OPERAND_BUCKET}},
    {&command_snapshot, NULL, {OPERAND_OTHER, OPERAND_BUCKET}},
    {&command_notifications, "rm", {OPERAND_OTHER, OPERAND_BUCKET}},
    {&command_key, "allow", {OPERAND_OTHER, OPERAND_OTHER, OPERAND_BUCKET}},
    {&command_key, "deny", {OPERAND_OTHER, OPERAND_OTHER, OPERAND_BUCKET}},

    {&command_set, "swarm", ALL(OPERAND_SWARM_SETTING)},
    {&command_set, NULL, {OPERAND_NODE, OPERAND_NODE_SETTING, OPERAND_NODE_SETTING}},
    {&command_ok_to_stop, NULL, {OPERAND_NODE}},
    {&command_maintain, NULL, {OPERAND_NODE}},
    {&command_drain, NULL, {OPERAND_NODE}},
    {&command_remove, NULL, {OPERAND_NODE}},
    {&command_abandon, NULL, ALL(OPERAND_NODE)},
    {&command_client, NULL, {OPERAND_OTHER, OPERAND_CLIENT}},

    {&command_space, "set", {OPERAND_OTHER, OPERAND_SPACE, OPERAND_SPACE_SETTING}},
    {&command_space, NULL, {OPERAND_OTHER, OPERAND_SPACE}},
    {&command_kv, NULL, {OPERAND_OTHER, OPERAND_SPACE}},
    {&command_counter, NULL, {OPERAND_OTHER, OPERAND_OBJECT}},
    {&command_queue, NULL, {OPERAND_OTHER, OPERAND_OBJECT}},
    {&command_service, NULL, {OPERAND_OTHER, OPERAND_OBJECT}},

    {&command_job, "apply", {OPERAND_OTHER, OPERAND_LOCAL}},
    {&command_sse_key, NULL, {OPERAND_OTHER, OPERAND_LOCAL}},
    {&command_txn, NULL, {OPERAND_LOCAL}},
    {&command_digest, NULL, ALL(OPERAND_LOCAL)},
    {&command_run, NULL, ALL(OPERAND_LOCAL)},
    {&command_setup, NULL, ALL(OPERAND_LOCAL)},
    {&command_backup, NULL, ALL(OPERAND_LOCAL)},
    {&command_restore, NULL, {OPERAND_LOCAL, OPERAND_STORED, OPERAND_STORED}},
    {&command_reclaim, NULL, ALL(OPERAND_LOCAL)},
    {&command_rescue, NULL, ALL(OPERAND_LOCAL)},
    {&command_import, NULL, ALL(OPERAND_LOCAL)},
};

struct name_completion {
    const struct cli_command *command;
    const char *word;
    const char *name; /* the end of the word, without its scheme */
    FILE *out;
};

/* A name must not split a line, control the terminal, or turn into an option or a home directory. */
static bool is_inert(const char *text) {
    const size_t size = strlen(text);
    for (size_t i = 0; i < size; i++) {
        const bool is_escape = name_escaped_byte((const uint8_t *)text + i) != 0;
        if (!is_escape && format_hidden(text + i, size - i) > 0) {
            return false;
        }
    }
    return text[0] != '-' && text[0] != '~';
}

static void offer(const struct name_completion *c, const char *before, const char *name, const char *after) {
    char text[2 * NAMES_TEXT_SIZE];
    (void)snprintf(text, sizeof(text), "%.*s%s%s%s", (int)(c->name - c->word), c->word, before, name, after);
    if (strncmp(text, c->word, strlen(c->word)) == 0 && is_inert(text)) {
        fprintf(c->out, "%s\n", text);
    }
}

static void offer_buckets(const struct name_completion *c, struct shoal *shoal, const char *after) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(shoal, NULL);
    while (shoal_bucket_next(op, &bucket) == 0) {
        offer(c, "", bucket->name, after);
    }
    shoal_op_free(op);
}

static void offer_files(const struct name_completion *c, struct shoal *shoal) {
    const struct shoal_file *file;
    struct shoal_op *op =
        shoal_list(shoal, c->name, SHOAL_OPTIONS(shoal_list_options, .folders = true, .page_size = CANDIDATES_MAX + 1));
    size_t count = 0;
    int rc;
    for (; (rc = shoal_file_next(op, &file)) == 0 && count < CANDIDATES_MAX; count++) {
        const bool lacks_bucket = strchr(c->name, '/') && !strchr(file->name, '/');
        const bool is_typed_folder = names_is_folder(c->name) && strcmp(file->name, c->name) == 0;
        if (!is_typed_folder) {
            offer(c, lacks_bucket ? "default/" : "", file->name, "");
        }
    }
    if (count > 0 && rc != SHOAL_DONE) {
        offer(c, "", c->name, ""); /* Otherwise the shell would insert a prefix that only the first names share. */
    }
    shoal_op_free(op);
}

static void offer_stored(const struct name_completion *c, struct shoal *shoal) {
    if (!strchr(c->name, '/')) {
        offer_buckets(c, shoal, "/");
    }
    if (strchr(c->name, '/') || !names_has_scheme(c->word)) {
        offer_files(c, shoal);
    }
}

/* A node appears once: by its name if that matches, and otherwise by its number. */
static void offer_nodes(const struct name_completion *c, struct shoal *shoal) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, false);
    const size_t count = shoal_status_result(op, &swarm) == 0 ? swarm->node_count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        char number[sizeof("4294967295")];
        (void)snprintf(number, sizeof(number), "%u", node->number);
        const bool has_typed_name = node->name[0] != '\0' && starts_with(node->name, c->word);
        if (node->state != SHOAL_NODE_GONE) {
            offer(c, "", has_typed_name ? node->name : number, "");
        }
    }
    shoal_op_free(op);
    if (c->command == &command_set) {
        offer(c, "", "swarm", "");
    }
}

static void offer_clients(const struct name_completion *c, struct shoal *shoal) {
    const struct shoal_client *client;
    struct shoal_op *op = shoal_client_list(shoal);
    while (shoal_client_next(op, &client) == 0) {
        offer(c, "", client->name, "");
    }
    shoal_op_free(op);
}

static void offer_spaces(const struct name_completion *c, struct shoal *shoal, enum operand_kind kind) {
    char prefix[SHOAL_SPACE_NAME_MAX] = "";
    const struct shoal_space *space;
    if (kind == OPERAND_OBJECT) {
        (void)snprintf(prefix, sizeof(prefix), "%s/", c->command->name);
    }
    struct shoal_op *op = shoal_space_list(shoal);
    while (shoal_space_next(op, &space) == 0) {
        if (starts_with(space->name, prefix)) {
            offer(c, "", space->name + strlen(prefix), "");
        }
    }
    shoal_op_free(op);
}

static void offer_settings(const struct name_completion *c, const char *(*setting)(size_t index), const char *after) {
    for (size_t i = 0; setting(i) && !strchr(c->word, '='); i++) {
        offer(c, "", setting(i), after);
    }
}

static void offer_roles(const struct name_completion *c) {
    for (enum member_role role = 0; role < MEMBER_ROLES && starts_with(c->word, "role="); role++) {
        offer(c, "role=", member_role_name(role), "");
    }
}

static void offer_kind(const struct name_completion *c, struct shoal *shoal, enum operand_kind kind) {
    switch (kind) {
    case OPERAND_OTHER:
    case OPERAND_LOCAL:
        break;
    case OPERAND_NODE_SETTING:
        offer_settings(c, settings_prefix, "");
        offer_roles(c);
        break;
    case OPERAND_SWARM_SETTING:
        offer(c, "", "replicas", "=");
        break;
    case OPERAND_NEW_BUCKET_SETTING:
        offer(c, "", "layout", "=");
        __attribute__((fallthrough));
    case OPERAND_BUCKET_SETTING:
        offer_settings(c, bucket_setting_key, "=");
        break;
    case OPERAND_SPACE_SETTING:
        offer_settings(c, space_setting_prefix, "");
        break;
    case OPERAND_STORED:
    case OPERAND_BOTH:
        offer_stored(c, shoal);
        break;
    case OPERAND_NODE:
        offer_nodes(c, shoal);
        break;
    case OPERAND_BUCKET:
        offer_buckets(c, shoal, "");
        break;
    case OPERAND_CLIENT:
        offer_clients(c, shoal);
        break;
    case OPERAND_SPACE:
    case OPERAND_OBJECT:
        offer_spaces(c, shoal, kind);
        break;
    }
}

/* The names are printed together, so that a timeout prints none of them. */
static void print_names(const struct cli_command *command, struct shoal *shoal, const char *word,
                        enum operand_kind kind) {
    char *text = NULL;
    size_t size = 0;
    const struct name_completion c = {
        .command = command, .word = word, .name = names_without_scheme(word), .out = open_memstream(&text, &size)};
    CHECK(c.out);
    offer_kind(&c, shoal, kind);
    CHECK(fclose(c.out) == 0);
    alarm(0);
    fputs(text, stdout);
    free(text);
}

static bool row_matches(const struct operand_row *row, const struct cli_args *args) {
    if (row->command != args->command) {
        return false;
    }
    return !row->verb || (args->operand_count > 0 && strcmp(args->operands[0], row->verb) == 0);
}

static enum operand_kind find_kind(struct cli_args *args, const char *word) {
    if (names_is_local(word) || word[0] == '~' || word[0] == '-') {
        return OPERAND_LOCAL;
    }
    if (cli_parse(args, NULL) == CLI_STOP) {
        return OPERAND_LOCAL;
    }
    if (args->after_dashes >= 0 && habit_needs_dashes(args->command->name)) {
        return OPERAND_LOCAL; /* of another program */
    }
    if (args->command == &command_sync && cli_given(args, "folders")) {
        return OPERAND_STORED;
    }
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (row_matches(&rows[i], args)) {
            return rows[i].places[MIN(args->operand_count, OPERAND_PLACES - 1)];
        }
    }
    return OPERAND_OTHER;
}

/* A shell would report a process that the signal has killed. */
static void give_up(int signal_number) {
    (void)signal_number;
    _exit(CLI_UNAVAILABLE);
}

int complete_names(const struct cli_command *command, int argc, char **argv, const char *word) {
    struct cli_args args = {.command = command, .argc = argc, .argv = argv, .completes = true};
    struct shoal *shoal = NULL;
    CHECK(signal(SIGALRM, give_up) != SIG_ERR);
    alarm(TIMEOUT_SECONDS);
    const enum operand_kind kind = find_kind(&args, word);
    if (kind == OPERAND_LOCAL) {
        return CLI_DONE;
    }
    puts(kind == OPERAND_BOTH ? "both" : "stored");
    TRY(cli_finish_output());
    if (kind >= OPERAND_STORED) {
        TRY(cli_connect(&args, &(const struct cli_connect_params){.quiet = true}, -1, &shoal));
    }
    print_names(command, shoal, word, kind);
    shoal_close(shoal);
    return cli_finish_output();
}
