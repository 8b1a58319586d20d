/* Merges the S3 keys. A removal leaves no record, so a key or a right that only the backup has may have been revoked.
 * Such a key returns only if the user names it. A key that both have gets the saved denials, and nothing else. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/merge/merge.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/gateways/s3/auth/key_admin.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define SAVED_KEYS CATALOG_KIND("space") "\"" S3_CONFIG_SPACE "\",\"" S3_KEY_ROW

/* Returns false if the key is missing or malformed. Release `out` in either case. */
static bool find_saved_key(struct histories *h, const char *name, struct s3_key *out) {
    char row[SHOAL_KEY_MAX + 1], record[SHOAL_VALUE_MAX];
    size_t size = 0;
    (void)snprintf(row, sizeof(row), S3_KEY_ROW "%s", name);
    char *key = catalog_key("space", S3_CONFIG_SPACE, row);
    json_t *value = catalog_get_value(h->params->catalog, key);
    *out = (struct s3_key){0};
    const bool is_found = record_get_bytes(json_object_get(value, "value"), record, sizeof(record), &size) &&
                          s3_key_decode(record, size, out);
    json_decref(value);
    free(key);
    return is_found;
}

/* Reads the next name of a list with commas. */
static bool next_name(const char **list, char out[S3_USER_MAX + 2]) {
    if (!*list || **list == '\0') {
        return false;
    }
    const size_t size = strcspn(*list, ",");
    (void)snprintf(out, S3_USER_MAX + 2, "%.*s", (int)size, *list);
    *list += (*list)[size] == ',' ? size + 1 : size;
    return true;
}

static bool is_named(const char *list, const char *name) {
    for (char item[S3_USER_MAX + 2]; next_name(&list, item);) {
        if (strcmp(item, name) == 0) {
            return true;
        }
    }
    return false;
}

int histories_check_added_keys(struct histories *h) {
    const char *list = h->added_keys;
    for (char name[S3_USER_MAX + 2]; next_name(&list, name);) {
        struct s3_key key = {0};
        const bool is_found = s3_user_is_valid(name) && find_saved_key(h, name, &key);
        s3_key_release(&key);
        if (!is_found) {
            cli_error("the snapshot has no S3 key '%s'; 'shoal restore --merge -n' lists those that it can add", name);
            return CLI_NOT_FOUND;
        }
    }
    return CLI_DONE;
}

/* ---- rights ----------------------------------------------------------------------------------------------------- */

/* The rights that a rule allows or denies, and on which `other` decides differently. `other` may be NULL. */
static unsigned own_rights(const struct s3_key_rule *rule, enum s3_decision decision, const struct s3_key *other) {
    unsigned rights = decision == S3_ALLOWED ? rule->allowed : rule->denied;
    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        if (other && s3_key_verdict(other, rule->bucket, rule->prefix, right) == decision) {
            rights &= ~right;
        }
    }
    return rights;
}

/* Describes those rights of all rules. The caller frees the result, which may be empty. */
static char *describe(const struct s3_key *own, enum s3_decision decision, const struct s3_key *other) {
    char *text = NULL;
    size_t size;
    const char *gap = "";
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    if (decision == S3_ALLOWED && own->creates_buckets && !(other && other->creates_buckets)) {
        fputs("creating buckets", out);
        gap = ", ";
    }
    for (size_t i = 0; i < own->rule_count; i++) {
        const struct s3_key_rule *rule = &own->rules[i];
        const unsigned rights = own_rights(rule, decision, other);
        if (rights != 0) {
            fputs(gap, out);
            s3_print_rights(out, rights);
            fprintf(out, " on %s%s%s", rule->bucket, rule->prefix[0] ? "/" : "", rule->prefix);
            gap = ", ";
        }
    }
    CHECK(fclose(out) == 0);
    return text;
}

/* Takes `rights`. */
static void note_rights(struct histories *h, enum note_kind kind, const char *name, const char *what, char *rights) {
    if (rights[0] != '\0') {
        histories_note(h, kind, "key", name, "%s %s", what, rights);
    }
    free(rights);
}

/* Unlike s3_key_set_rights, this leaves the narrower rules, which both histories may have. */
static void add_denial(struct s3_key *key, const struct s3_key_rule *saved, unsigned rights) {
    for (size_t i = 0; i < key->rule_count; i++) {
        struct s3_key_rule *rule = &key->rules[i];
        if (strcmp(rule->bucket, saved->bucket) == 0 && strcmp(rule->prefix, saved->prefix) == 0) {
            rule->allowed &= ~rights;
            rule->denied |= rights;
            return;
        }
    }
    key->rules = reallocarray(key->rules, key->rule_count + 1, sizeof(*key->rules));
    CHECK(key->rules);
    struct s3_key_rule *rule = &key->rules[key->rule_count++];
    *rule = (struct s3_key_rule){.bucket = strdup(saved->bucket), .prefix = strdup(saved->prefix), .denied = rights};
    CHECK(rule->bucket && rule->prefix);
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

/* Revision 0 creates the key. `summary` is NULL, or the text of the audit event of a change. */
static int store_key(const struct histories *h, const struct s3_key *key, uint64_t revision, const char *summary) {
    struct shoal *shoal = h->params->shoal;
    if (key->rule_count > S3_KEY_RULES_MAX) {
        cli_error("key %s would exceed %d rules with the saved denials; remove some", key->name, S3_KEY_RULES_MAX);
        return CLI_FAILED;
    }
    if (h->dry_run) {
        return CLI_DONE;
    }
    char *record = s3_key_encode(key);
    struct shoal_op *op;
    CHECK(record);
    if (revision == 0) {
        op = s3_key_create(shoal, key, record, &(const struct s3_key_change){.grants = "its rights in a backup"},
                           "shoal restore");
    } else {
        op = s3_key_update(shoal, key, record,
                           &(const struct s3_key_change){.grants = "what a backup does not deny", .summary = summary},
                           revision);
    }
    free(record);
    return cli_finish(op);
}

static int restrict_key(struct histories *h, const struct s3_key *saved, struct s3_key *key, uint64_t revision) {
    bool is_changed = false;
    if (strcmp(saved->access_key, key->access_key) != 0 || strcmp(saved->secret_key, key->secret_key) != 0) {
        histories_note(h, NOTE_REVIEW, "key", key->name,
                       "its secret differs; for the saved one, run 'shoal key rm', and merge with --add-keys");
    }
    note_rights(h, NOTE_ADDED, key->name, "the denial of", describe(saved, S3_DENIED, key));
    for (size_t i = 0; i < saved->rule_count; i++) {
        const unsigned rights = own_rights(&saved->rules[i], S3_DENIED, key);
        if (rights != 0) {
            add_denial(key, &saved->rules[i], rights);
            is_changed = true;
        }
    }
    note_rights(h, NOTE_LEFT_OUT, key->name, "only the backup allows", describe(saved, S3_ALLOWED, key));
    note_rights(h, NOTE_REVIEW, key->name, "only the swarm allows", describe(key, S3_ALLOWED, saved));
    return is_changed ? store_key(h, key, revision, NULL) : CLI_DONE;
}

/* `present` collects the access keys by the names of their keys. */
static int merge_present_key(struct histories *h, const struct shoal_key *row, json_t *present) {
    const char *name = row->key + strlen(S3_KEY_ROW);
    struct s3_key saved, key;
    const bool is_saved = find_saved_key(h, name, &saved);
    const bool is_valid = s3_key_decode(row->value, row->value_size, &key);
    int rc = CLI_DONE;
    CHECK(json_object_set_new(present, name, json_string(key.access_key)) == 0);
    if (!is_saved) {
        histories_note(h, NOTE_REVIEW, "key", name, "only the swarm has it; if it was revoked, run 'shoal key rm'");
    } else if (is_valid) {
        rc = restrict_key(h, &saved, &key, row->revision);
    }
    s3_key_release(&key);
    s3_key_release(&saved);
    return rc;
}

static const char *find_holder(json_t *present, const char *access_key) {
    const char *name;
    json_t *value;
    json_object_foreach(present, name, value) {
        if (strcmp(json_string_value(value), access_key) == 0) {
            return name;
        }
    }
    return NULL;
}

static int merge_missing_key(struct histories *h, const char *name, json_t *present) {
    struct s3_key key;
    const bool is_valid = find_saved_key(h, name, &key);
    const char *holder = find_holder(present, key.access_key);
    char *text = describe(&key, S3_ALLOWED, NULL);
    const char *rights = text[0] != '\0' ? text : "no rights of its own";
    int rc = CLI_DONE;
    if (!is_valid) {
        histories_note(h, NOTE_LEFT_OUT, "key", name, "its record is corrupt, or from a later release");
    } else if (holder) {
        histories_note(h, NOTE_LEFT_OUT, "key", name, "with its rules, because the key %s has its access key", holder);
    } else if (is_named(h->added_keys, name)) {
        histories_note(h, NOTE_ADDED, "key", name, "with %s", rights);
        rc = store_key(h, &key, 0, NULL);
    } else if (h->is_reclaim && h->was_revoked(h->ctx, key.created_ms)) {
        histories_note(h, NOTE_LEFT_OUT, "key", name, "it was revoked; --add-keys %s brings it back, with %s", name,
                       rights);
    } else {
        histories_note(h, NOTE_LEFT_OUT, "key", name, "with %s; unless it was revoked, merge with --add-keys %s",
                       rights, name);
        if (h->is_reclaim) {
            h->is_incomplete = true; /* Its secret may exist nowhere else. */
        }
    }
    if (rc == CLI_DONE && is_valid && !h->dry_run) { /* The merged buckets may name the key. */
        struct http_arena arena = {0};
        rc = cli_report_last(s3_key_reserve_name(h->params->shoal, key.name, s3_key_holder_text(&arena, &key)));
        http_arena_release(&arena);
    }
    free(text);
    s3_key_release(&key);
    return rc;
}

int histories_merge_keys(struct histories *h) {
    json_t *present = record_pack("{}");
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(h->params->shoal, S3_CONFIG_SPACE, S3_KEY_ROW, NULL);
    int status = 0, rc = CLI_DONE;
    while (rc == CLI_DONE && (status = shoal_key_next(op, &row)) == 0) {
        rc = merge_present_key(h, row, present);
    }
    const int listed = cli_end_lookup(op, status);
    if (rc == CLI_DONE) {
        rc = listed;
    }

    struct catalog_cursor *cursor = catalog_scan(h->params->catalog, SAVED_KEYS);
    for (const struct catalog_entry *entry; rc == CLI_DONE && (entry = catalog_next(cursor));) {
        struct catalog_item item;
        catalog_item_init(&item, entry);
        const char *name = item.part + strlen(S3_KEY_ROW);
        if (!json_object_get(present, name)) {
            rc = merge_missing_key(h, name, present);
        }
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    json_decref(present);
    return rc;
}

/* ---- namesakes -------------------------------------------------------------------------------------------------- */

static bool owns_saved_bucket(struct histories *h, const char *id) {
    struct catalog_cursor *cursor = catalog_scan(h->params->catalog, CATALOG_KIND("bucket"));
    bool owns = false;
    for (const struct catalog_entry *entry; !owns && (entry = catalog_next(cursor));) {
        struct bucket_description saved = {0};
        struct catalog_item item;
        catalog_item_init(&item, entry);
        owns = saved_bucket_decode(item.value, &saved) && strcmp(saved.owner, id) == 0;
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    return owns;
}

/* Whether the backup's owners and grantees mean another key by this key's ID. */
static bool is_namesake(struct histories *h, const struct s3_key *key) {
    struct s3_key saved;
    bool is_other;
    if (find_saved_key(h, key->name, &saved)) {
        is_other = saved.id[0] == '\0' && strcmp(saved.access_key, key->access_key) != 0;
    } else {
        is_other = !h->params->snapshot->lacks_keys && owns_saved_bucket(h, key->name);
    }
    s3_key_release(&saved);
    return is_other && key->id[0] == '\0';
}

static int replace_ownership_with_rules(struct shoal *shoal, struct s3_key *key) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(shoal, NULL);
    int status;
    while ((status = shoal_bucket_next(op, &bucket)) == 0) {
        if (strcmp(bucket->record.owner, key->name) == 0) {
            (void)s3_key_fill_rights(key, bucket->name, "", S3_RIGHTS_ALL);
        }
    }
    return cli_end_lookup(op, status);
}

static int separate_if_namesake(struct histories *h, struct s3_key *key, uint64_t revision) {
    if (!is_namesake(h, key)) {
        return CLI_DONE;
    }
    TRY(replace_ownership_with_rules(h->params->shoal, key));
    s3_key_derive_id(key);
    histories_note(h, NOTE_REVIEW, "key", key->name,
                   "the backup has another key of this name, whose rights it does not get; it keeps its rules and its "
                   "buckets, but repeat its grants in ACLs and policies");
    return store_key(h, key, revision, "a new ID, because a backup has another key of this name");
}

int histories_separate_namesakes(struct histories *h) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(h->params->shoal, S3_CONFIG_SPACE, S3_KEY_ROW, NULL);
    int status = 0, rc = CLI_DONE;
    while (rc == CLI_DONE && (status = shoal_key_next(op, &row)) == 0) {
        struct s3_key key;
        if (s3_key_decode(row->value, row->value_size, &key)) {
            rc = separate_if_namesake(h, &key, row->revision);
        }
        s3_key_release(&key);
    }
    TRY(cli_end_lookup(op, status));
    return rc;
}
