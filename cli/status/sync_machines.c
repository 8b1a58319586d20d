/* shoal sync --status, without a directory. */
#include "cli/status/sync_machines.h"

#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/format.h"

#define ROW_FORMAT "%-20s  %-20s  %-16s  %-16s  %-34s  %s\n"

struct sync_machine {
    char folder[SYNC_TEXT_SIZE], id[SYNC_TEXT_SIZE], state[SYNC_TEXT_SIZE];
    bool is_readable;
    struct sync_summary summary;
};

static void read_machine(const char *space, const struct shoal_key *key, struct sync_machine *out) {
    *out = (struct sync_machine){0};
    sync_copy_text(space, out->folder);
    strrchr(out->folder, '/')[1] = '\0';
    sync_copy_text(key->key, out->id);
    out->is_readable = sync_summary_decode(key->value, key->value_size, &out->summary);
    sync_summary_describe(&out->summary, out->state);
    if (!out->is_readable) {
        sync_copy_text("its record is corrupt, or from a newer release", out->state);
    } else if (out->state[0] == '\0') {
        sync_copy_text("ok", out->state);
    }
}

void sync_machine_put_json(struct json_writer *json, const char *space, const struct shoal_key *key) {
    struct sync_machine m;
    read_machine(space, key, &m);
    json_open_object(json, NULL);
    JSON_PUT(json, json_text("folder", m.folder), json_text("id", m.id), json_text("machine", m.summary.machine),
             json_text("directory", m.summary.directory), json_bool("readable", m.is_readable),
             json_text("state", m.state));
    sync_summary_put_json(json, &m.summary);
    json_close(json);
}

static void print_machine(const char *space, const struct shoal_key *key, bool is_first) {
    struct sync_machine m;
    char time[SYNC_TEXT_SIZE];
    read_machine(space, key, &m);
    sync_describe_time(m.summary.last_sync_ms, time);
    if (is_first) {
        printf(ROW_FORMAT, "FOLDER", "MACHINE", "DIRECTORY", "ID", "LAST SYNC", "STATE");
    }
    printf(ROW_FORMAT, m.folder, m.summary.machine, m.summary.directory, m.id, time, m.state);
}

/* `json` is NULL for text. A space may be removed after its listing. */
static int print_space(struct shoal *shoal, const char *space, struct json_writer *json, size_t *total) {
    struct shoal_op *op = shoal_kv_list(shoal, space, "", NULL);
    const struct shoal_key *key;
    int rc;
    for (size_t count = 0; (rc = shoal_key_next(op, &key)) == 0; count++) {
        if (count == SYNC_MACHINES_MAX) {
            cli_warning("%s has more than %d records; remove old ones with 'shoal kv rm'", space, SYNC_MACHINES_MAX);
            break;
        }
        if (json) {
            sync_machine_put_json(json, space, key);
        } else {
            print_machine(space, key, *total == 0);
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
        read_machine(space, key, &next);
        if (count == 0 || next.summary.last_sync_ms < oldest.summary.last_sync_ms) {
            oldest = next;
        }
    }
    shoal_op_free(op);
    if (count > SYNC_MACHINES_MAX) {
        (void)shoal_finish(shoal_op_set_timeout(shoal_kv_remove(shoal, space, oldest.id, NULL), timeout_ms));
    }
}

int sync_machines_print(struct shoal *shoal, bool as_json) {
    struct json_writer json = json_begin_array(stdout, JSON_ONE_PER_LINE);
    struct shoal_op *op = shoal_space_list(shoal);
    const struct shoal_space *space;
    size_t total = 0;
    int rc = 0, exit_code = CLI_DONE;
    while (exit_code == CLI_DONE && (rc = shoal_space_next(op, &space)) == 0) {
        if (sync_is_space(space->name)) {
            exit_code = print_space(shoal, space->name, as_json ? &json : NULL, &total);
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
