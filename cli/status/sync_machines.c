/* shoal sync --status, without a directory. */
#include "cli/status/sync_machines.h"

#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "node/system/system.h"

#define ROW_FORMAT "%-20s  %-20s  %-16s  %-16s  %-34s  %s\n"
#define RECENT_MS ((uint64_t)7 * 86400000) /* A machine that is offline cannot report that. */
#define TIMEOUT_MS 2000

struct sync_machine {
    char folder[SYNC_TEXT_SIZE], id[SYNC_TEXT_SIZE], state[SYNC_TEXT_SIZE];
    bool is_readable;
    bool has_lost_login; /* Its record did not have that problem. */
    struct sync_summary summary;
};

/* ---- logins ------------------------------------------------------------------------------------------------------ */

int sync_logins_read(struct shoal_op *op, struct sync_logins *logins) {
    const struct shoal_client *client;
    int rc;
    while ((rc = shoal_client_next(op, &client)) == 0) {
        const bool is_valid = client->expires_ms == 0 || client->expires_ms > sys_wall_ms();
        if (is_valid && logins->count < SYNC_LOGINS_MAX) {
            logins->ids[logins->count] = sync_login_id(client);
        }
        logins->count += is_valid;
    }
    logins->is_complete = rc == SHOAL_DONE && logins->count <= SYNC_LOGINS_MAX;
    return rc;
}

/* The node would log a refused request as a warning. */
static void list_logins(struct shoal *shoal, struct sync_logins *out) {
    const struct shoal_client *rights;
    struct shoal_op *op = shoal_op_set_timeout(shoal_rights(shoal), TIMEOUT_MS);
    const bool may_list = shoal_rights_result(op, &rights) == 0 && rights->access == SHOAL_ACCESS_ADMIN;
    shoal_op_free(op);
    *out = (struct sync_logins){0};
    if (may_list) {
        op = shoal_op_set_timeout(shoal_client_list(shoal), TIMEOUT_MS);
        (void)sync_logins_read(op, out);
        shoal_op_free(op);
    }
}

static bool is_refused(const struct sync_logins *logins, uint64_t login) {
    if (!logins || !logins->is_complete || login == 0) {
        return false;
    }
    for (size_t i = 0; i < logins->count; i++) {
        if (logins->ids[i] == login) {
            return false;
        }
    }
    return true;
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

static const char *state_without_problems(const struct sync_summary *summary) {
    if (summary->last_success_ms == 0) {
        return "it has never finished a sync";
    }
    if (summary->last_success_ms < summary->last_sync_ms) {
        return "its last sync is not finished";
    }
    return summary->last_sync_ms + RECENT_MS < sys_wall_ms() ? "no recent sync" : "ok";
}

/* `logins` may be NULL. */
static void read_machine(const char *space, const struct shoal_key *key, const struct sync_logins *logins,
                         struct sync_machine *out) {
    struct sync_problems *refusals = &out->summary.problems[SYNC_LOGIN];
    *out = (struct sync_machine){0};
    sync_copy_text(space, out->folder);
    strrchr(out->folder, '/')[1] = '\0';
    sync_copy_text(key->key, out->id);
    out->is_readable = sync_summary_decode(key->value, key->value_size, &out->summary);
    out->has_lost_login = refusals->count == 0 && is_refused(logins, out->summary.login);
    refusals->count += out->has_lost_login;
    sync_summary_describe(&out->summary, out->state);
    if (!out->is_readable) {
        sync_copy_text("its record is corrupt, or from a newer release", out->state);
    } else if (out->state[0] == '\0') {
        sync_copy_text(state_without_problems(&out->summary), out->state);
    }
}

void sync_machine_put_json(struct json_writer *json, const char *space, const struct shoal_key *key,
                           const struct sync_logins *logins) {
    struct sync_machine m;
    read_machine(space, key, logins, &m);
    json_open_object(json, NULL);
    JSON_PUT(json, json_text("folder", m.folder), json_text("id", m.id), json_text("machine", m.summary.machine),
             json_text("directory", m.summary.directory), json_bool("readable", m.is_readable),
             json_text("state", m.state));
    sync_summary_put_json(json, &m.summary);
    json_close(json);
}

static void print_machine(const char *space, const struct shoal_key *key, const struct sync_logins *logins,
                          bool is_first) {
    struct sync_machine m;
    char time[SYNC_TEXT_SIZE];
    read_machine(space, key, logins, &m);
    sync_describe_time(m.summary.last_sync_ms, time);
    if (is_first) {
        printf(ROW_FORMAT, "FOLDER", "MACHINE", "DIRECTORY", "ID", "LAST SYNC", "STATE");
    }
    printf(ROW_FORMAT, m.folder, m.summary.machine, m.summary.directory, m.id, time, m.state);
}

/* `json` is NULL for text. A space may be removed after its listing. */
static int print_space(struct shoal *shoal, const char *space, const struct sync_logins *logins,
                       struct json_writer *json, size_t *total) {
    struct shoal_op *op = shoal_kv_list(shoal, space, "", NULL);
    const struct shoal_key *key;
    int rc;
    for (size_t count = 0; (rc = shoal_key_next(op, &key)) == 0; count++) {
        if (count == SYNC_MACHINES_MAX) {
            cli_warning("%s has more than %d records; remove old ones with 'shoal kv rm'", space, SYNC_MACHINES_MAX);
            break;
        }
        if (json) {
            sync_machine_put_json(json, space, key, logins);
        } else {
            print_machine(space, key, logins, *total == 0);
        }
        ++*total;
    }
    return cli_end_lookup(op, rc);
}

void sync_machines_drop_oldest(struct shoal *shoal, const char *space, uint64_t timeout_ms) {
    struct shoal_op *op = shoal_op_set_timeout(shoal_kv_list(shoal, space, "", NULL), timeout_ms);
    const struct shoal_key *key;
    struct sync_machine oldest, next;
    size_t count = 0;
    for (; count <= SYNC_MACHINES_MAX && shoal_key_next(op, &key) == 0; count++) {
        read_machine(space, key, NULL, &next);
        if (count == 0 || next.summary.last_sync_ms < oldest.summary.last_sync_ms) {
            oldest = next;
        }
    }
    shoal_op_free(op);
    if (count > SYNC_MACHINES_MAX) {
        (void)shoal_finish(shoal_op_set_timeout(shoal_kv_remove(shoal, space, oldest.id, NULL), timeout_ms));
    }
}

static void note_revoked_in(struct shoal *shoal, const char *space, const struct sync_logins *logins) {
    struct shoal_op *op = shoal_op_set_timeout(shoal_kv_list(shoal, space, "", NULL), TIMEOUT_MS);
    const struct shoal_key *key;
    struct sync_machine m;
    for (size_t count = 0; count < SYNC_MACHINES_MAX && shoal_key_next(op, &key) == 0; count++) {
        read_machine(space, key, logins, &m);
        if (m.has_lost_login) {
            char *value = sync_summary_encode(&m.summary, false);
            struct shoal_op *put = shoal_kv_put(shoal, space, key->key, value, strlen(value), NULL);
            (void)shoal_finish(shoal_op_set_timeout(put, TIMEOUT_MS));
            free(value);
        }
    }
    shoal_op_free(op);
}

void sync_machines_note_revoked(struct shoal *shoal) {
    struct sync_logins logins;
    const struct shoal_space *space;
    list_logins(shoal, &logins);
    struct shoal_op *op = shoal_op_set_timeout(shoal_space_list(shoal), TIMEOUT_MS);
    while (logins.is_complete && shoal_space_next(op, &space) == 0) {
        if (sync_is_space(space->name)) {
            note_revoked_in(shoal, space->name, &logins);
        }
    }
    shoal_op_free(op);
}

int sync_machines_print(struct shoal *shoal, bool as_json) {
    struct sync_logins logins;
    list_logins(shoal, &logins);
    struct json_writer json = json_begin_array(stdout, JSON_ONE_PER_LINE);
    struct shoal_op *op = shoal_space_list(shoal);
    const struct shoal_space *space;
    size_t total = 0;
    int rc = 0, exit_code = CLI_DONE;
    while (exit_code == CLI_DONE && (rc = shoal_space_next(op, &space)) == 0) {
        if (sync_is_space(space->name)) {
            exit_code = print_space(shoal, space->name, &logins, as_json ? &json : NULL, &total);
        }
    }
    if (exit_code == CLI_DONE) {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (as_json) {
        json_end(&json);
    } else if (total == 0) {
        cli_note("no machine has reported a two-way sync");
    }
    return cli_finish_output();
}
