/* shoal key: manages the access keys of the S3 gateways. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/bucket/description.h"
#include "cli/bucket/review.h"
#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/auth/declarations.h"
#include "cli/gateways/s3/auth/exposure.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/key_import.h"
#include "cli/gateways/s3/auth/upgrade.h"
#include "cli/gateways/s3/objects/object_record.h"
#include "cli/term/name_args.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/unsaved_spaces.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/system/console.h"
#include "node/text/text.h"

#define UPDATE_ATTEMPTS_MAX 20
#define SECRET_INPUT_MAX 4096
#define CREATOR_SIZE 128

struct key_command {
    struct shoal *shoal;
    const char *verb, *name;
    const char *access_key;
    struct text secret_key;
    bool json, create_buckets, secret, read, write, owner, replace, yes;
    char bucket[SHOAL_BUCKET_MAX + 1]; /* empty if the command names none */
    const char *prefix;
    json_t *creators; /* for s3_key_creator */
};

/* ---- output ----------------------------------------------------------------------------------------------------- */

static void print_rule(const char *label, const struct s3_key_rule *rule, unsigned rights) {
    if (rights == 0) {
        return;
    }
    printf("%-16s", label);
    if (strcmp(rule->bucket, S3_NEW_BUCKET) == 0) {
        fputs("create on ", stdout);
        format_name(stdout, rule->prefix, strlen(rule->prefix));
        putchar('\n');
        return;
    }
    s3_print_rights(stdout, rights);
    fputs(" on ", stdout);
    format_name(stdout, rule->bucket, strlen(rule->bucket));
    fputs(rule->prefix[0] ? "/" : "", stdout);
    format_name(stdout, rule->prefix, strlen(rule->prefix));
    putchar('\n');
}

static void print_key(const struct key_command *c, const struct s3_key *key, const char *creator, bool with_secret) {
    char created[FORMAT_TIME_MAX];
    if (c->json) {
        s3_key_print_json(JSON_TO(stdout), key, creator, with_secret);
        return;
    }

    format_time(key->created_ms, created);
    printf("name            %s\n", key->name);
    if (key->id[0] != '\0') {
        printf("id              %s\n", key->id);
    }
    printf("access key      %s\n", key->access_key);
    if (with_secret) {
        printf("secret key      %s\n", key->secret_key);
    }
    printf("created         %s\ncreate buckets  %s\n", created, key->creates_buckets ? "yes" : "no");
    if (creator) {
        fputs("created by      ", stdout);
        format_name(stdout, creator, strlen(creator));
        putchar('\n');
    }

    for (size_t i = 0; i < key->rule_count; i++) {
        print_rule("allow", &key->rules[i], key->rules[i].allowed);
        print_rule("deny", &key->rules[i], key->rules[i].denied);
    }
}

/* ---- records ---------------------------------------------------------------------------------------------------- */

static int report_missing(const struct key_command *c) {
    cli_error("key %s: there is no key named %s; see 'shoal key ls'", c->verb, c->name);
    return CLI_NOT_FOUND;
}

static int decode(const struct shoal_key *row, struct s3_key *out) {
    if (s3_key_decode(row->value, row->value_size, out)) {
        return CLI_DONE;
    }
    cli_error("key %s: its record is corrupt or from a later release; upgrade shoal, or remove it with 'shoal key rm'",
              row->key + strlen(S3_KEY_ROW));
    return CLI_FAILED;
}

static int load_creator(const struct key_command *c) {
    const struct shoal_key *row;
    char name[sizeof(S3_KEY_CREATOR_ROW) + S3_USER_MAX];
    (void)snprintf(name, sizeof(name), S3_KEY_CREATOR_ROW "%s", c->name);
    struct shoal_op *op = shoal_kv_get(c->shoal, S3_CONFIG_SPACE, name, NULL);
    int rc = shoal_key_next(op, &row);
    if (rc == 0) {
        (void)s3_key_note_creator(c->creators, row);
    }
    int exit_code = cli_report(op, rc == SHOAL_ERR_NOT_FOUND ? 0 : rc);
    shoal_op_free(op);
    return exit_code;
}

static int load(const struct key_command *c, struct s3_key *out, uint64_t *ret_revision) {
    const struct shoal_key *row;
    char name[sizeof(S3_KEY_ROW) + S3_USER_MAX];
    (void)snprintf(name, sizeof(name), S3_KEY_ROW "%s", c->name);
    struct shoal_op *op = shoal_kv_get(c->shoal, S3_CONFIG_SPACE, name, NULL);
    int rc = shoal_key_next(op, &row);
    int exit_code;
    if (rc == 0) {
        exit_code = decode(row, out);
    } else if (rc == SHOAL_ERR_NOT_FOUND) {
        exit_code = report_missing(c);
    } else {
        exit_code = cli_report(op, rc);
    }

    *ret_revision = rc == 0 ? row->revision : 0;
    shoal_op_free(op);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return load_creator(c);
}

/* Revision 0 creates the key. A conflict returns CLI_PRECONDITION and prints nothing. */
static int store(const struct key_command *c, struct s3_key *key, const struct s3_key_change *change, uint64_t revision,
                 const char *creator) {
    s3_key_apply(key, change);
    char *json = s3_key_encode(key);
    if (!json || strlen(json) > SHOAL_VALUE_MAX || key->rule_count > S3_KEY_RULES_MAX) {
        cli_error("key %s: a key can have %d rules in 32 KiB; use shorter prefixes or another key", c->name,
                  S3_KEY_RULES_MAX);
        free(json);
        return CLI_FAILED;
    }

    struct shoal_op *op;
    if (revision == 0) {
        op = s3_key_create(c->shoal, key, json, change, creator);
    } else {
        op = s3_key_update(c->shoal, key, json, change, revision);
    }
    int rc = shoal_finish(op);
    free(json);
    if (rc == SHOAL_ERR_PRECONDITION) {
        return CLI_PRECONDITION;
    }
    return cli_report_last(rc);
}

/* The creator has the name under which audit events report this caller. */
static int name_creator(const struct key_command *c, char out[CREATOR_SIZE]) {
    const struct shoal_client *client = NULL;
    struct shoal_op *op = NULL;
    int exit_code = CLI_DONE;
    if (shoal_is_remote(c->shoal)) {
        op = shoal_whoami(c->shoal);
        const int rc = shoal_whoami_result(op, &client);
        exit_code = cli_report(op, rc);
    }
    if (client) {
        (void)snprintf(out, CREATOR_SIZE, "client %s", client->name);
    } else {
        (void)snprintf(out, CREATOR_SIZE, "local uid %u", (unsigned)geteuid());
    }
    shoal_op_free(op);
    return exit_code;
}

/* ---- subcommands ------------------------------------------------------------------------------------------------ */

/* A denial is left to the next request, whose message has the remedy. */
static int report_preparation(const struct key_command *c, int rc) {
    if (rc == SHOAL_ERR_DENIED) {
        return CLI_DONE;
    }
    if (rc != 0) {
        cli_error("key %s: cannot check which buckets and keys have used the name: %s", c->verb, err_text(rc));
    }
    return cli_exit_of(rc);
}

/* A converted configuration records the name of each key that it has had. The search for owners then only adds those
 * of copied buckets, and needs every arc, so its failure must not keep an operator from replacing a key. */
static int choose_id(const struct key_command *c, struct s3_key *key) {
    const struct shoal_key *row;
    TRY(report_preparation(c, s3_upgrade_run(c->shoal)));
    (void)s3_reserve_absent_users(c->shoal);
    struct shoal_op *op = s3_key_find_holder(c->shoal, c->name);
    const int status = shoal_key_next(op, &row);
    if (status == 0) {
        s3_key_derive_id(key);
    }
    return cli_end_lookup(op, status);
}

static int new_key(const struct key_command *c) {
    struct s3_key key;
    char creator[CREATOR_SIZE];
    const struct s3_key_change change = {.allows = true, .creates_buckets = c->create_buckets};
    s3_key_generate(c->name, &key);

    int exit_code = name_creator(c, creator);
    if (exit_code == CLI_DONE) {
        exit_code = choose_id(c, &key);
    }
    if (exit_code == CLI_DONE) {
        exit_code = store(c, &key, &change, 0, creator);
    }
    if (exit_code == CLI_PRECONDITION) {
        cli_error("key new: a key named %s exists; see 'shoal key show --secret %s'", c->name, c->name);
    }
    if (exit_code != CLI_DONE) {
        goto done;
    }

    if (c->json) {
        JSON_LINE(stdout, json_text("access_key", key.access_key), json_text("secret_key", key.secret_key));
    } else {
        print_key(c, &key, creator, true);
    }
done:
    s3_key_release(&key);
    return exit_code;
}

static void print_row(const struct s3_key *key) {
    char created[FORMAT_TIME_MAX];
    format_time(key->created_ms, created);
    printf("%-24s  %-20s  %s  %-14s  %zu\n", key->name, key->access_key, created, key->creates_buckets ? "yes" : "no",
           key->rule_count);
}

static int print_keys(const struct key_command *c, bool with_rules) {
    const char *heading =
        "name                      access key            created               create buckets  rules\n";
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(c->shoal, S3_CONFIG_SPACE, S3_KEY_ROWS, NULL);
    const bool json = c->json;
    struct json_writer list = json_begin_array(stdout, NULL);
    int exit_code = CLI_DONE;
    int rc = shoal_key_next(op, &row);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        rc = SHOAL_DONE;
    }
    if (rc >= 0 && !json && !with_rules) {
        fputs(heading, stdout);
    }

    for (; rc == 0; rc = shoal_key_next(op, &row)) {
        struct s3_key key;
        if (s3_key_note_creator(c->creators, row)) {
            continue;
        }
        if (decode(row, &key) != CLI_DONE) {
            exit_code = CLI_FAILED;
        } else if (json) {
            s3_key_print_json(&list, &key, s3_key_creator(c->creators, &key), false);
        } else if (with_rules) {
            print_key(c, &key, s3_key_creator(c->creators, &key), false);
            putchar('\n');
        } else {
            print_row(&key);
        }
        s3_key_release(&key);
    }

    if (json && rc >= 0) {
        json_end(&list);
    }
    if (rc < 0) {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    return exit_code;
}

static int list_keys(const struct key_command *c) {
    return print_keys(c, false);
}

static int show_key(const struct key_command *c) {
    struct s3_key key = {0};
    uint64_t revision;
    int exit_code = load(c, &key, &revision);
    if (exit_code == CLI_DONE) {
        print_key(c, &key, s3_key_creator(c->creators, &key), c->secret);
    }
    s3_key_release(&key);
    return exit_code;
}

static int import_key(const struct key_command *c) {
    char creator[CREATOR_SIZE];
    const struct s3_key_import import = {.name = c->name,
                                         .access_key = c->access_key,
                                         .secret_key = c->secret_key.bytes,
                                         .creator = creator,
                                         .creates_buckets = c->create_buckets,
                                         .replaces = c->replace};
    struct s3_key_imported result;
    int exit_code = name_creator(c, creator);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    TRY(report_preparation(c, s3_upgrade_run(c->shoal)));
    int rc = s3_key_import(c->shoal, &import, &result);
    if (rc != 0) {
        cli_error("key import: %s", result.why);
        return cli_exit_of(rc);
    }
    struct key_command imported = *c;
    imported.name = result.name;
    return show_key(&imported);
}

/* The access key stays, so that clients need only the new secret. */
static int rotate_key(const struct key_command *c) {
    struct s3_key key = {0}, fresh;
    struct s3_key_change change = {.rotates = true};
    uint64_t revision;
    s3_key_generate(c->name, &fresh);
    int exit_code = load(c, &key, &revision);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    s3_key_used_row(key.access_key, key.secret_key, change.retired_row);
    memcpy(key.secret_key, fresh.secret_key, sizeof(key.secret_key));
    exit_code = store(c, &key, &change, revision, NULL);
    if (exit_code == CLI_PRECONDITION) {
        cli_error("key rotate: another command has changed the key %s meanwhile; retry", c->name);
    } else if (exit_code == CLI_DONE) {
        print_key(c, &key, s3_key_creator(c->creators, &key), true);
    }
done:
    s3_key_release(&fresh);
    s3_key_release(&key);
    return exit_code;
}

/* An owner also reads and writes, so allowing that right includes the others. Denying it takes only that right. */
static unsigned chosen_rights(const struct key_command *c, bool allows) {
    unsigned rights = (c->read ? S3_RIGHT_READ : 0) | (c->write ? S3_RIGHT_WRITE : 0);
    if (c->owner) {
        return allows ? S3_RIGHTS_ALL : rights | S3_RIGHT_OWNER;
    }
    if (rights != 0) {
        return rights;
    }
    if (allows || c->prefix[0] != '\0') {
        return S3_RIGHT_READ | S3_RIGHT_WRITE;
    }
    return S3_RIGHTS_ALL;
}

/* Returns CLI_PRECONDITION if another command has changed the key meanwhile. */
static int try_change(const struct key_command *c, const struct s3_key_change *change) {
    struct s3_key key = {0};
    uint64_t revision;
    int exit_code = load(c, &key, &revision);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    if (change->allows && change->rights != 0) {
        exit_code = report_preparation(c, s3_grant_sweep_run(c->shoal, change->bucket, S3_SWEEP_BEFORE_GRANT));
    }
    if (exit_code != CLI_DONE) {
        goto done;
    }
    exit_code = store(c, &key, change, revision, NULL);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    print_key(c, &key, s3_key_creator(c->creators, &key), false);
done:
    s3_key_release(&key);
    return exit_code;
}

static int change_rights(const struct key_command *c) {
    const bool allows = strcmp(c->verb, "allow") == 0;
    if (allows) { /* A later conversion would take a right on a bucket that is not yet created. */
        (void)s3_upgrade_run(c->shoal);
    }
    const struct s3_key_change change = {.allows = allows,
                                         .creates_buckets = c->create_buckets,
                                         .rights = c->bucket[0] ? chosen_rights(c, allows) : 0,
                                         .bucket = c->bucket,
                                         .prefix = c->prefix};
    for (int attempt = 0; attempt < UPDATE_ATTEMPTS_MAX; attempt++) {
        const int exit_code = try_change(c, &change);
        if (exit_code != CLI_PRECONDITION) {
            return exit_code;
        }
    }
    cli_error("key %s: other commands keep changing the key %s; retry", c->verb, c->name);
    return CLI_PRECONDITION;
}

/* Only this swarm remembers that the key was removed. */
static void warn_if_declared(const struct key_command *c) {
    const char *creator = json_string_value(json_object_get(c->creators, c->name));
    if (creator && strstr(creator, S3_KEY_DECLARER)) {
        cli_warning("also delete the key %s from SHOAL_KEYS or SHOAL_ACCESS_KEY, or 'shoal serve' will "
                    "create it again on an empty volume, or with a new secret",
                    c->name);
    }
}

/* Records the name of a key that the previous release has created. A full disk must not keep the key alive. */
static void reserve_name(const struct key_command *c) {
    struct http_arena arena = {0};
    const struct shoal_key *row;
    struct s3_key key = {0};
    struct shoal_op *op =
        shoal_kv_get(c->shoal, S3_CONFIG_SPACE, http_arena_printf(&arena, S3_KEY_ROW "%s", c->name), NULL);
    if (shoal_key_next(op, &row) == 0 && s3_key_decode(row->value, row->value_size, &key)) {
        (void)s3_key_reserve_name(c->shoal, c->name, s3_key_holder_text(&arena, &key));
    }
    s3_key_release(&key);
    shoal_op_free(op);
    http_arena_release(&arena);
}

static int remove_key(const struct key_command *c) {
    TRY(load_creator(c));
    reserve_name(c);
    struct shoal_op *op = s3_key_remove(c->shoal, c->name);
    int rc = shoal_wait(op);
    bool missing = rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_PRECONDITION;
    int exit_code = CLI_DONE;
    if (missing) {
        exit_code = report_missing(c);
    } else if (rc < 0) {
        exit_code = cli_report(op, rc);
    } else if (c->json) {
        JSON_LINE(stdout, json_text("name", c->name), json_bool("removed", true));
    } else {
        printf("key %s is removed\n", c->name);
    }
    if (exit_code == CLI_DONE) {
        warn_if_declared(c);
    }
    shoal_op_free(op);
    return exit_code;
}

/* ---- the review ------------------------------------------------------------------------------------------------- */

/* A listing has no ACLs, so each version takes a request. */
static int find_if_public(struct shoal *shoal, const struct shoal_file *listed, bool *out) {
    struct http_arena arena = {0};
    const struct shoal_file *file;
    struct s3_object object;
    struct shoal_op *op = shoal_head(shoal, listed->name, &listed->version);
    const int status = shoal_file_info(op, &file);
    *out = status == 0 && s3_object_decode(&arena, file, &object) == 0 && object.acl && s3_acl_is_public(object.acl);
    http_arena_release(&arena);
    return cli_end_lookup(op, status);
}

/* It ends at the first such file. */
static int print_public_file(struct shoal *shoal, struct s3_bucket *bucket) {
    const struct shoal_file *file;
    const struct shoal_list_options *options = SHOAL_OPTIONS(
        shoal_list_options, .as_object = true, .old_versions = bucket->record.versioning != SHOAL_VERSIONING_OFF);
    struct shoal_op *op = shoal_list(shoal, http_arena_printf(&bucket->arena, "%s/", bucket->name), options);
    bool is_public = false;
    int status = 0, exit_code = CLI_DONE;
    while (exit_code == CLI_DONE && !is_public && (status = shoal_file_next(op, &file)) == 0) {
        if (!file->is_marker) {
            exit_code = find_if_public(shoal, file, &is_public);
        }
    }
    if (is_public) {
        format_planned("  has files with a PUBLIC ACL, such as", file->name);
        printf("  to ignore such ACLs, run: shoal bucket set %s public=no\n", bucket->name);
    }
    TRY(cli_end_lookup(op, status));
    return exit_code;
}

/* A bucket whose files cannot be examined must not stop the review of the others. */
static void print_bucket_access(struct shoal *shoal, const struct shoal_bucket *listed, const json_t *rules) {
    struct s3_bucket *bucket = s3_bucket_new(listed->name, &listed->record);
    for (unsigned setting = 0; setting <= S3_SETTING_OWNERSHIP; setting++) {
        const json_t *document = json_object_get(rules, s3_setting_name(setting));
        if (document) {
            (void)s3_bucket_apply(bucket, setting, json_string_value(document), json_string_length(document),
                                  &(struct s3_refusal){0});
        }
    }
    printf("bucket %s: %s%s\n", listed->name, s3_bucket_is_exposed(bucket) ? "PUBLIC" : "not public",
           json_object_get(rules, s3_setting_name(S3_SETTING_POLICY)) ? "" : ", no policy");
    for (const char *const *rule = bucket_access_rules; *rule; rule++) {
        bucket_print_rule(stdout, *rule, json_object_get(rules, *rule));
    }
    const bool obeys_acls = s3_bucket_obeys_public_acls(bucket) && bucket->ownership != S3_BUCKET_OWNER_ENFORCED;
    if (obeys_acls && print_public_file(shoal, bucket) != CLI_DONE) {
        puts("  may have files with a PUBLIC ACL");
    }
    s3_bucket_unref(bucket);
}

static int print_buckets_access(const struct key_command *c) {
    const struct shoal_bucket *listed;
    struct shoal_op *op = shoal_bucket_list(c->shoal, NULL);
    int status = 0, exit_code = CLI_DONE;
    while (exit_code == CLI_DONE && (status = shoal_bucket_next(op, &listed)) == 0) {
        struct bucket_description bucket;
        bucket_description_init(&bucket, listed->name);
        bucket.created_ms = listed->record.created_ms;
        exit_code = bucket_read_rules(c->shoal, &bucket);
        if (exit_code == CLI_DONE) {
            print_bucket_access(c->shoal, listed, bucket.rules);
        }
        bucket_description_release(&bucket);
    }
    TRY(cli_end_lookup(op, status));
    return exit_code;
}

static void print_share_link(const struct shoal_key *row) {
    json_t *record = json_loadb(row->value, row->value_size, 0, NULL);
    const char *name = json_string_value(json_object_get(record, "name"));
    if (name) {
        format_planned("share link to", name);
        format_planned("  revoke it with: shoal kv rm " WEB_SHARES_SPACE, row->key);
    }
    json_decref(record);
}

static int print_share_links(const struct key_command *c) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(c->shoal, WEB_SHARES_SPACE, "", NULL);
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        print_share_link(row);
    }
    return cli_end_lookup(op, status);
}

static int review_access(const struct key_command *c) {
    struct access_review review;
    if (c->yes) {
        TRY(access_review_accept(c->shoal));
        printf("the present S3 keys and bucket rules are accepted\n");
        return CLI_DONE;
    }
    (void)s3_upgrade_run(c->shoal);
    (void)s3_end_undeclared(c->shoal, &(bool){false});
    TRY(print_keys(c, true));
    TRY(print_buckets_access(c));
    (void)print_share_links(c); /* Their arc may lack a quorum, which must not stop the review of the keys. */
    TRY(access_review_load(c->shoal, &review));
    (void)access_review_find_rollback(c->shoal, 0, &review);
    const struct shoal_reason *reason = access_review_reason(&review);
    if (reason) {
        printf(
            "\nA review is due: %s.\n"
            "Correct the keys with 'shoal key', and the policies through S3. To see the policies that a backup would\n"
            "bring back, run 'shoal restore --dry-run --bucket-settings BACKUP BUCKET...'.\n"
            "When all of the above is right, repeat this command with --yes.\n",
            reason->text);
    }
    return CLI_DONE;
}

/* ---- arguments -------------------------------------------------------------------------------------------------- */

static const struct key_verb {
    const char *name;
    int operands_min, operands_max; /* including the verb */
    const char *options;
    int (*run)(const struct key_command *c);
} verbs[] = {
    {"new", 2, 2, "json create-buckets", new_key},
    {"import", 2, 2, "json create-buckets name replace", import_key},
    {"rotate", 2, 2, "json", rotate_key},
    {"ls", 1, 1, "json", list_keys},
    {"show", 2, 2, "json secret", show_key},
    {"allow", 2, 3, "json create-buckets read write owner", change_rights},
    {"deny", 2, 3, "json create-buckets read write owner", change_rights},
    {"rm", 2, 2, "json", remove_key},
    {"review", 1, 1, "yes", review_access},
};

static int read_target(struct cli_args *args, const char *text, struct key_command *c) {
    char why[S3_TARGET_ERROR_SIZE];
    if (names_check_backslash(args, text) == CLI_STOP) {
        return CLI_STOP;
    }
    if (!s3_key_read_target(text, c->bucket, &c->prefix, why)) {
        return cli_refuse(args, "key %s: %s", c->verb, why);
    }
    if (c->prefix[0] && c->owner) {
        return cli_refuse(args, "key %s: --owner applies to a whole bucket; leave out the prefix", c->verb);
    }
    return CLI_END;
}

static int read_secret_key(struct cli_args *args, struct key_command *c) {
    char typed[SECRET_INPUT_MAX], space[S3_KEY_PROBLEM_SIZE];
    int error;
    if (!isatty(STDIN_FILENO)) {
        error = text_read(STDIN_FILENO, SECRET_INPUT_MAX, TEXT_LINES, &c->secret_key);
    } else if (sys_console_read_secret("secret key: ", typed, sizeof(typed))) {
        error = text_decode(typed, strlen(typed), TEXT_LINES, &c->secret_key);
        explicit_bzero(typed, sizeof(typed));
    } else {
        error = errno;
    }
    if (error != 0) {
        return cli_refuse(args, "key import: cannot read the secret key from standard input: %s",
                          text_strerror(&c->secret_key, error));
    }

    text_trim_lines(&c->secret_key);
    const char *problem = s3_key_import_problem(c->access_key, c->secret_key.bytes, space);
    if (problem) {
        return cli_refuse(args, "key import: %s", problem);
    }
    return CLI_END;
}

static int read_operands(struct cli_args *args, const struct key_verb *verb, struct key_command *c) {
    char where[32];
    (void)snprintf(where, sizeof(where), "with '%s'", verb->name);
    if (verb->run == import_key && args->operand_count != 2) { /* an extra operand may be the secret: do not print it */
        return cli_refuse(args, "key import: expected only the access key; the secret key comes from standard input");
    }
    if (cli_need_operands(args, verb->operands_min, verb->operands_max, "NAME") == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_check_options(args, where, cli_given_except(args, verb->options), 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->operand_count == 1) {
        return CLI_END;
    }

    if (verb->run == import_key) {
        c->access_key = args->operands[1];
    } else {
        c->name = args->operands[1];
    }
    if (c->name && (!s3_user_is_valid(c->name) || strcmp(c->name, S3_SWARM_USER) == 0)) {
        return cli_refuse(args,
                          "key %s: '%s' is not a key name; use up to %d letters, digits and . _ @ -, other than '%s'",
                          c->verb, c->name, S3_USER_MAX, S3_SWARM_USER);
    }
    if (c->access_key) {
        return read_secret_key(args, c);
    }
    if (args->operand_count == 3) {
        return read_target(args, args->operands[2], c);
    }

    const bool needs_target = !c->create_buckets || c->read || c->write || c->owner;
    if (verb->run == change_rights && needs_target) {
        return cli_refuse(args, "key %s: expected BUCKET, BUCKET/PREFIX or '*' after the key's name", c->verb);
    }
    return CLI_END;
}

static int key_run(struct cli_args *args) {
    struct key_command c = {.prefix = ""};
    const struct key_verb *verb = NULL;
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    c.verb = args->operand_count > 0 ? args->operands[0] : "";
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (strcmp(c.verb, verbs[i].name) == 0) {
            verb = &verbs[i];
        }
    }
    if (!verb) {
        return cli_refuse(args, "key: expected new, import, rotate, ls, show, allow, deny, rm or review");
    }

    int exit_code;
    if (read_operands(args, verb, &c) == CLI_STOP) {
        exit_code = args->exit;
    } else {
        exit_code = cli_connect(args, NULL, -1, &c.shoal);
    }
    c.creators = json_object();
    if (exit_code == CLI_DONE) {
        exit_code = verb->run(&c);
    }

    json_decref(c.creators);
    text_release(&c.secret_key);
    shoal_close(c.shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"create-buckets", 0, NULL, "Let the key create buckets, which it then owns.",
     CLI_FLAG(struct key_command, create_buckets)},
    {"name", 0, "NAME", "Give the imported key this name. The default is its access key.",
     CLI_TEXT(struct key_command, name)},
    {"replace", 0, NULL, "Replace the secret if the access key exists with another one.",
     CLI_FLAG(struct key_command, replace)},
    {"read", 0, NULL, "Allow or deny getting and listing objects.", CLI_FLAG(struct key_command, read)},
    {"write", 0, NULL, "Allow or deny putting and deleting objects.", CLI_FLAG(struct key_command, write)},
    {"owner", 0, NULL,
     "Allow or deny creating, configuring and deleting the bucket. Allowing this includes --read and --write.",
     CLI_FLAG(struct key_command, owner)},
    {"secret", 0, NULL, "Print the secret key too.", CLI_FLAG(struct key_command, secret)},
    {"yes", 0, NULL, "Confirm that the keys and the rules that 'review' prints are right.",
     CLI_FLAG(struct key_command, yes)},
    {"json", 0, NULL,
     "Print {access_key, secret_key} for new, and {name, removed} for rm. Otherwise print {name, id, access_key, "
     "created, created_by, create_buckets, rights}, or an array of these; rotate adds {secret_key}.",
     CLI_FLAG(struct key_command, json)},
    {0}};

const struct cli_command command_key = {
    .name = "key",
    .summary = "manage access keys for S3 clients",
    .synopsis = "  shoal key [-d DIR] new [--create-buckets] [--json] NAME\n"
                "  shoal key [-d DIR] import [--name NAME] [--create-buckets] [--replace] [--json] ACCESS_KEY\n"
                "  shoal key [-d DIR] rotate [--json] NAME\n"
                "  shoal key [-d DIR] ls [--json]\n"
                "  shoal key [-d DIR] show [--secret] [--json] NAME\n"
                "  shoal key [-d DIR] allow [--read] [--write] [--owner] [--json] NAME BUCKET[/PREFIX]\n"
                "  shoal key [-d DIR] deny [--read] [--write] [--owner] [--json] NAME BUCKET[/PREFIX]\n"
                "  shoal key [-d DIR] allow|deny --create-buckets [--json] NAME\n"
                "  shoal key [-d DIR] rm [--json] NAME\n"
                "  shoal key [-d DIR] review [--yes]\n",
    .options = options,
    .description =
        "A new key has no rights. Without options, 'allow' grants reading and writing, and 'deny' takes all\n"
        "rights. Each changes only the rights that it names, for its prefix and all longer ones: after\n"
        "'allow', take back writing with 'deny --write'. The bucket '*' means all buckets. The rule with the\n"
        "longest matching prefix applies. A denial overrides ownership, ACLs and bucket policies.\n\n"
        "'import' stores a key that you have chosen, or that another server has issued. It reads the secret\n"
        "key from standard input. Repeating an import changes nothing.\n\n"
        "'rotate' replaces the secret key and prints the new one. The access key and the rights stay.\n"
        "The key's sessions and share links in the dashboard end.\n\n"
        "'review' prints all keys with their rights, and all buckets with their policies. It also finds\n"
        "files that are public by their ACL. Use it after a rescue or a restore. If a repair has lost keys\n"
        "or policies, the gateways refuse all requests for objects until 'review --yes'.\n\n"
        "A new key gets nothing from a removed key of the same name, and rights on a bucket end with that\n"
        "bucket. Changes reach all gateways (see 'shoal s3') within seconds. These commands need admin\n"
        "access. The node logs each change as an audit event.\n",
    .run = key_run,
};
