/* Reads, ends and sets the current version of a name; see current_internal.h. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"

int current_get(struct apply_context *a, const struct name *n, struct row_key *ret_key, struct current *out) {
    *out = (struct current){0};
    row_key_name(n, ret_key);
    int rc = apply_get_row(a, TABLE_NAMES, ret_key, &out->row);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    if (rc == 0 && name_head_decode(out->row, &out->head) != 0) {
        rc = ERR_CORRUPT;
    }
    out->corrupt = apply_tolerates_corruption(a, rc);
    rc = out->corrupt ? 0 : rc;
    out->exists = rc == 0;
    return rc;
}

void current_report(const struct current *now, struct command_result *r) {
    if (now->exists && !now->corrupt) {
        r->version = now->head.version;
        r->modified_ms = now->head.modified_ms;
    }
}

bool current_is(const struct current *now, const struct version *v) {
    return now->exists && !now->corrupt && version_equal(&now->head.version, v);
}

/* A corrupt row can only be replaced or removed without a condition. */
int current_refusal(const struct current *now, enum name_condition condition, const struct version *match) {
    if (condition == CONDITION_ANY) {
        return 0;
    }
    if (now->corrupt) {
        return ERR_DAMAGED;
    }
    bool holds = condition == CONDITION_ABSENT ? !now->exists : current_is(now, match);
    return holds ? 0 : ERR_PRECONDITION;
}

/* The row's own flags count too, so a locked version stays protected in a partition that has lost its bucket record. */
bool current_is_retained(const struct current *now, const struct bucket_partition *s) {
    const struct system_part *system = &now->head.attributes.system;
    return s->value.record.versioning == VERSIONING_ENABLED || (system->flags & SYSTEM_VERSIONED) ||
           object_lock_is_set(&system->lock);
}

/* ---- ending a version ---- */

/* Returns whether there is a row to keep. The chunks of a corrupt row are unknown, so they stay. */
static bool uncount(const struct current *now, struct bucket_partition *s) {
    if (now->exists) {
        machine_count_subtract(&s->value.count.names, 1);
        machine_count_subtract(&s->value.count.bytes, now->head.size);
        s->unsure = s->unsure || now->corrupt;
    }
    return now->exists && !now->corrupt;
}

int current_retain(struct apply_context *a, const struct name *n, const struct current *now,
                   struct bucket_partition *s) {
    return uncount(now, s) ? retained_add(a, n, &now->head, s) : 0;
}

int current_discard(struct apply_context *a, const struct name *n, const struct current *now,
                    struct bucket_partition *s) {
    return uncount(now, s) && !now->head.is_inline ? machine_outbox_add(a, n, &now->head.version, now->head.chunks) : 0;
}

int current_retire(struct apply_context *a, const struct name *n, const struct current *now,
                   struct bucket_partition *s) {
    if (current_is_retained(now, s)) {
        return current_retain(a, n, now, s);
    }
    return uncount(now, s) ? machine_old_versions_add(a, n, now->row, &now->head, s) : 0;
}

int current_drop(struct apply_context *a, const struct name *n, const struct current *now, bool all,
                 struct bucket_partition *s) {
    int rc = all ? machine_old_versions_check(a, n, s) : 0;
    if (rc == 0) {
        rc = current_is_retained(now, s) ? current_retain(a, n, now, s) : current_discard(a, n, now, s);
    }
    return rc == 0 && all ? machine_old_versions_clear(a, n, s) : rc;
}

/* With default settings, a short-lived version is not kept if an older undo version exists. For a file that is
 * rewritten rapidly, the version from before the burst is the more useful one. */
int current_replace(struct apply_context *a, const struct name *n, const struct current *now,
                    struct bucket_partition *s) {
    bool brief = now->exists && !undo_is_configured(&s->value.settings) && a->wall_ms >= now->head.modified_ms &&
                 a->wall_ms - now->head.modified_ms < UNDO_BRIEF_MS;
    bool has = false;
    int rc = brief ? machine_old_versions_holds(a, n, s, &has) : 0;
    return rc ? rc : has ? current_drop(a, n, now, false, s) : current_retire(a, n, now, s);
}

int current_set(struct apply_context *a, const struct command *c, const struct name *n, const struct buf *row,
                uint8_t flags, struct bucket_partition *s, struct command_result *r) {
    struct name_head head;
    struct row_key key;
    CHECK(name_head_decode((struct slice){row->bytes, row->size}, &head) == 0);
    head.attributes.system.flags |= flags;
    if (c->counts_return) {
        head.attributes.system.revision = (head.attributes.system.revision | (SYSTEM_RETURN_STEP - 1)) + 1;
    }
    s->value.count.names++;
    s->value.count.bytes += head.size;
    r->version = head.version;
    r->modified_ms = head.modified_ms;
    row_key_name(n, &key);
    name_head_encode(&head, &a->row);
    return apply_put_row(a, TABLE_NAMES, &key);
}
