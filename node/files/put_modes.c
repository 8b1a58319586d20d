/* The settings by which a copy, a move, a composition or an import differs from an ordinary put. */
#include "node/files/put_internal.h"

void put_stays_flat(struct files_put *p) {
    p->stays_flat = true;
}

void put_composes(struct files_put *p, enum files_composition kind) {
    p->composes = true;
    p->copies = kind == FILES_COPY || kind == FILES_MOVE;
}

void put_imports(struct files_put *p) {
    p->imports = true;
}

void put_moves(struct files_put *p, const struct move_source *source) {
    p->moves = true;
    p->source = *source;
}

void put_in_place(struct files_put *p, enum quota_use use) {
    p->quota_use = use;
}

void put_frees(struct files_put *p, uint64_t bytes) {
    p->freed += bytes;
}

void put_completes(struct files_put *p, const struct upload_completion *completion) {
    p->completes = *completion;
}

void put_replace(struct files_put *p, const struct version *match) {
    if (p->params.condition == CONDITION_ANY) {
        p->params.condition = CONDITION_MATCH;
        p->params.match = *match;
        p->replaces = true;
    }
}
