/* Creates the files module, and routes group events to its background tasks. */
#include <stdlib.h>

#include "node/files/internal.h"
#include "node/files/tree_internal.h"
#include "node/groups/health/history.h"
#include "node/machine/rows/row_digest.h"

static int create_tasks(struct files *f) {
    TRY(outbox_new(f));
    TRY(old_versions_new(f));
    TRY(history_count_new(f));
    TRY(upload_sweep_new(f));
    TRY(settle_new(f));
    TRY(convert_new(f));
    return convert_notice_new(f);
}

int files_new(const struct files_params *params, struct files **ret_files) {
    struct files *f = calloc(1, sizeof(*f));
    if (!f) {
        return ERR_NOMEM;
    }
    f->params = *params;
    TAILQ_INIT(&f->puts);
    TAILQ_INIT(&f->offered_puts);
    TAILQ_INIT(&f->offers);
    TAILQ_INIT(&f->gets);
    TAILQ_INIT(&f->new_gets);
    TAILQ_INIT(&f->waiting_gets);
    TAILQ_INIT(&f->single_commands);
    TAILQ_INIT(&f->lists);
    TAILQ_INIT(&f->compositions);
    TAILQ_INIT(&f->buckets);
    TAILQ_INIT(&f->quota_queries);
    TAILQ_INIT(&f->policy_queries);
    TAILQ_INIT(&f->stored_sizes);
    TAILQ_INIT(&f->tree_gets);
    TAILQ_INIT(&f->tree_compositions);

    int rc = create_tasks(f);
    if (rc) {
        files_free(f);
        return rc;
    }
    *ret_files = f;
    return 0;
}

void files_free(struct files *f) {
    if (!f) {
        return;
    }
    leader_task_free(f->outbox);
    leader_task_free(f->old_versions);
    leader_task_free(f->history_count);
    free(f->arc_contents);
    leader_task_free(f->upload_sweep);
    leader_task_free(f->convert_notice);
    settle_free(f->settle);
    convert_free(f->convert);

    put_release(f);
    offered_puts_release(f);
    offers_release(f);
    get_release(f);
    pins_release(f);
    list_release(f);
    single_commands_release(f);
    compose_release(f);
    buckets_release(f);
    record_repair_release(f);
    ref_restore_release(f);
    quota_release(f);
    policy_release(f);
    lost_trees_release(f);
    stored_size_release(f);
    tree_gets_release(f);
    tree_compositions_release(f);
    free(f);
}

void files_stop(struct files *f) {
    f->stopped = true;
}

void files_applied(struct files *f, uint32_t group, const struct machine_effect *effects, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct machine_effect *effect = &effects[i];
        if (effect->kind == EFFECT_OUTBOX) {
            leader_task_due(f->outbox, group);
            history_note_ended(f->params.groups);
        } else if (effect->kind == EFFECT_EXPIRY) {
            old_versions_announced(f, group, effect);
        } else if (effect->kind == EFFECT_REF_ADDED) {
            settle_referenced(f->settle, group, effect);
            convert_changed(f->convert, group, effect);
        } else if (effect->kind == EFFECT_REF_CHANGED) {
            convert_changed(f->convert, group, effect);
        }
    }
    history_count_changed(f, group);
    leader_task_advance(f->upload_sweep, group, 0);
    leader_task_advance(f->convert_notice, group, 0);
}

void files_leader(struct files *f, uint32_t group, bool leading) {
    history_count_leader(f, group, leading);
    if (leading && group != GROUPS_ROOT) {
        leader_task_due(f->outbox, group);
        leader_task_due(f->old_versions, group);
        leader_task_due(f->upload_sweep, group);
        settle_due(f->settle, group);
        convert_due(f->convert, group);
        leader_task_due(f->convert_notice, group);
    }
}

void files_will_store(struct files *f, size_t size) {
    f->storing += size;
}

void files_stored(struct files *f, size_t size) {
    CHECK(size <= f->storing);
    f->storing -= size;
    if (size > 0 && f->spent && !f->stopped) {
        f->spent(f->spent_ctx);
    }
}

size_t files_storing(const struct files *f) {
    return f->storing;
}

void files_watch_storing(struct files *f, void (*spent)(void *ctx), void *ctx) {
    f->spent = spent;
    f->spent_ctx = ctx;
}

void files_set_block_reader(struct files *f, files_block_reader *read, void *reader) {
    f->read_block = read;
    f->block_reader = reader;
}

bool files_busy(const struct files *f) {
    return !TAILQ_EMPTY(&f->puts) || !TAILQ_EMPTY(&f->gets);
}

int files_verify_row(enum txn_table table, struct slice value) {
    struct name_row row;
    if (table != TABLE_NAMES && table != TABLE_OLD_VERSIONS) {
        return 0;
    }
    struct chunk_ref *space = malloc(COMMAND_CHUNKS_MAX * sizeof(*space));
    if (!space) {
        return ERR_NOMEM;
    }
    int rc = name_row_decode(value.bytes, value.size, space, &row);
    if (rc != 0 || !name_row_intact(&row)) {
        rc = ERR_CORRUPT;
    }
    free(space);
    return rc;
}
