/* shoal lost: lists the versions that need a lost chunk, and shows or accepts the record of loss. */
#include <stdio.h>
#include <string.h>

#include "cli/backup/format/keys.h"
#include "cli/bucket/review.h"
#include "cli/recovery/lost_rows.h"
#include "cli/recovery/loss_report.h"
#include "cli/recovery/lost_check.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

static void print_version(const struct lost_entry *row, const struct saved_keys *keys, struct json_writer *json) {
    char version[HEX_SIZE(sizeof(row->lost.version.bytes))], size[FORMAT_SIZE_MAX], plain[SHOAL_NAME_MAX + 1];
    const char *name = saved_keys_plain_name(keys, row->name, plain);
    hex_encode(row->lost.version.bytes, sizeof(row->lost.version.bytes), version);
    if (json) {
        JSON_PUT_OBJECT(json, NULL, json_text("name", row->name), json_text("version", version),
                        json_text("state", row->state), json_big_uint("lost_bytes", row->bytes),
                        json_text("plain_name", name));
    } else {
        format_size(row->bytes, size);
        printf("%s  %-7s  %10s  ", version, row->state, size);
        format_name(stdout, name, strlen(name));
        putchar('\n');
    }
}

static void print_rows(struct shoal *shoal, const struct lost_rows *rows, bool json) {
    struct saved_keys keys = {0};
    struct json_writer list = json_begin_array(stdout, NULL);
    bool has_removed_inode = false;
    for (size_t i = 0; i < rows->count; i++) {
        const struct lost_entry *row = &rows->items[i];
        loss_report_find_key(shoal, row->name, &keys);
        print_version(row, &keys, json ? &list : NULL);
        has_removed_inode |= row->is_orphan;
    }
    if (json) {
        json_end(&list);
    }
    saved_keys_release(&keys);

    if (has_removed_inode) {
        cli_note("an old BUCKET/(inode N) is a file that was removed or replaced, and needs no command. Once no "
                 "mount has it open, it goes away a few minutes after 'shoal rm --now', or else after the bucket's "
                 "keep time");
    }
}

static int list_lost(struct cli_args *args, struct shoal *shoal) {
    struct lost_rows rows = {0};
    const char *gap = lost_check_await(shoal);
    int exit_code = lost_rows_read(shoal, &rows);
    if (exit_code == CLI_DONE || rows.count > 0) {
        print_rows(shoal, &rows, cli_given(args, "json"));
        exit_code = cli_finish_output();
    }
    if (exit_code == CLI_DONE) {
        (void)loss_report_print(shoal, LOSS_AS_NOTE);
    }
    if (gap && !rows.has_warned && (exit_code == CLI_DONE || exit_code == CLI_UNAVAILABLE)) {
        lost_check_warn(gap);
    }
    if (exit_code == CLI_DONE && rows.count > 0) {
        exit_code = CLI_DEGRADED;
    } else if (exit_code == CLI_DONE && gap) {
        exit_code = CLI_UNAVAILABLE;
    }
    lost_rows_release(&rows);
    return exit_code;
}

/* The reminder in `shoal status` ends with the record. */
static void remind_of_review(struct shoal *shoal) {
    struct access_review review;
    if (access_review_read(shoal, 0, &review) != 0 || access_review_find_rollback(shoal, 0, &review) != 0) {
        return;
    }
    if (review.new_rollback != 0) {
        const struct shoal_reason *reason = access_review_reason(&review);
        cli_warning("%s; %s", reason->text, reason->remedy);
    }
}

/* Even without a pending event, this finishes an acceptance that was interrupted. */
static int accept_losses(struct shoal *shoal, enum loss_style style) {
    const int found = loss_report_print(shoal, style);
    if (found != CLI_DONE && found != CLI_DEGRADED) {
        return found;
    }
    remind_of_review(shoal);
    TRY(cli_finish(shoal_losses_accept(shoal)));
    cli_note("%s", found == CLI_DONE
                       ? "no loss was pending"
                       : "the loss is accepted; nodes, mirrors and backups may now delete its remaining copies");
    return CLI_DONE;
}

static int lost_run(struct cli_args *args, struct shoal *shoal) {
    const enum loss_style style = cli_given(args, "json") ? LOSS_AS_JSON : LOSS_AS_TEXT;
    if (cli_given(args, "accept")) {
        return accept_losses(shoal, style);
    }
    if (cli_given(args, "record")) {
        return loss_report_print(shoal, style);
    }
    return list_lost(args, shoal);
}

static const struct cli_option options[] = {
    {"record", 0, NULL, "Print the record of loss instead. Exit with status 7 if it is not empty.", CLI_NO_FIELD},
    {"accept", 0, NULL, "Print the record of loss, and give up the data that is still missing.", CLI_NO_FIELD},
    {"json", 0, NULL,
     "Print [{name, version, state, lost_bytes, plain_name}], or for the record [{kind, name, time_ms, missing}].",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_lost = {
    .name = "lost",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .summary = "list the files whose data is lost",
    .synopsis = "  shoal lost [-d DIR] [--record | --accept] [--json]\n",
    .options = options,
    .description =
        "Prints one line for each version that needs a chunk which no replica can supply: the version, its\n"
        "state, the amount that is lost, and the name. The state is current, old (replaced or removed, but\n"
        "still kept), upload (a part of an unfinished S3 upload) or unknown (the name has no quorum).\n"
        "An encrypted name is decrypted if this machine has the key; in JSON, that is plain_name.\n\n"
        "In a bucket with layout=fs, a removed file is BUCKET/(inode N), and a chunk that only snapshots or\n"
        "copies of its first file still use is BUCKET/(blocks). 'shoal backup' names every unreadable file.\n\n"
        "Recover files from old disks with 'shoal reclaim', or from a backup with 'shoal restore --lost', or\n"
        "put them again. Otherwise look for a readable version with 'shoal ls --versions', and bring it back\n"
        "with 'shoal undo'. Remove a lost old version with 'shoal rm --version', or a file and all its versions\n"
        "with 'shoal rm --now'; add --ciphertext for a name that is not decrypted. BUCKET/(inode N) goes away\n"
        "by itself. Nodes find corruption when they read, repair or scrub a chunk; run 'shoal scrub --now' on\n"
        "each node to check all data.\n\n"
        "A rescue or a rollback can also lose whole files and keys. The swarm then keeps a record of loss:\n"
        "the event, the buckets and spaces that it may concern, and the lost files whose names are known.\n"
        "Until it is accepted, the nodes keep the chunks of these files, backups keep their earlier\n"
        "snapshots, and mirrors and 'sync' keep their copies. A note summarizes the record.\n"
        "Chunks that belong to no known name stay too, as long as the disks have free space.\n\n"
        "The command waits up to a minute for a rescue or a node that is still checking. It exits with status 7\n"
        "if it lists a file, 5 if it lists none but warns that the list is incomplete, and otherwise 0.\n",
    .query = lost_run,
};
