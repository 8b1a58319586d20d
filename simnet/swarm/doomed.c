#include "simnet/swarm/doomed.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "node/chunks/chunks.h"
#include "simnet/swarm/holdings.h"
#include "simnet/world/content.h"

struct doomed_file *doomed_add(struct swarm *w, const char *name, uint64_t content, uint64_t size) {
    uint8_t *stored = malloc(CHUNK_STORED_MAX);
    CHECK(stored && w->doomed_count < SWARM_DOOMED_MAX && size > INLINE_MAX && size <= CHUNK_PLAIN_MAX);
    struct doomed_file *file = &w->doomed[w->doomed_count++];
    snprintf(file->name, sizeof(file->name), "%s", name);
    chunk_header_encode(stored, 0, size);
    content_fill(content, 0, stored + CHUNK_HEADER_SIZE, size);
    digest_of(stored, CHUNK_HEADER_SIZE + size, &file->chunk);
    free(stored);
    return file;
}

void doomed_destroy(struct swarm *w, struct doomed_file *file, uint32_t first_host, struct prng *prng) {
    uint32_t kept = 0;
    file->destroyed = true;
    for (uint32_t i = 0; i < w->count; i++) {
        const uint32_t host = 1 + (first_host - 1 + i) % w->count;
        const struct disk_holding h = holdings_read(w, host, &file->chunk);
        if (h.intact && h.form == HOLDING_SHARD && kept + 1 < h.k) {
            kept++;
        } else if (h.intact && sim_disk_rot(sim_host(w->sim, host), &file->chunk, prng_u64(prng))) {
            swarm_note_corrupt(w, host, &file->chunk);
        }
    }
}

static const struct doomed_file *find(const struct swarm *w, const struct digest *d) {
    for (uint32_t i = 0; i < w->doomed_count; i++) {
        if (digest_equal(&w->doomed[i].chunk, d)) {
            return &w->doomed[i];
        }
    }
    return NULL;
}

bool doomed_is_destroyed(const struct swarm *w, const struct digest *d) {
    const struct doomed_file *file = find(w, d);
    return file && file->destroyed;
}

bool doomed_is_lost(const struct swarm *w, const struct digest *d) {
    const struct doomed_file *file = find(w, d);
    return file && file->lost;
}

bool doomed_survives(struct swarm *w, const struct doomed_file *file, uint32_t *ret_shards) {
    struct erasure_tally tally = {0};
    unsigned k;
    for (uint32_t host = 1; host <= w->count; host++) {
        const struct disk_holding h =
            swarm_present(w, host) ? holdings_read(w, host, &file->chunk) : (struct disk_holding){0};
        tally.full += h.intact && h.form == HOLDING_FULL;
        if (h.intact && h.form == HOLDING_SHARD) {
            erasure_count(&tally, h.k, h.index);
        }
    }
    *ret_shards = erasure_holders(&tally, &k) - tally.full;
    return erasure_losses_to_destroy(&tally) > 0;
}

bool doomed_is_reported(struct swarm *w, const struct doomed_file *file) {
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].ready && chunks_is_lost(node_chunks(w->nodes[i].node), &file->chunk)) {
            return true;
        }
    }
    return false;
}

/* A disk that returns wrong bytes for long enough cannot be told from one that has lost them. */
void doomed_check_reports(struct swarm *w) {
    for (uint32_t i = 0; i < w->count && w->doomed_count > 0 && !w->misreads; i++) {
        struct chunks_lost lost = {0};
        uint32_t destroyed = 0;
        if (!w->nodes[i].ready) {
            continue;
        }
        const struct chunks *chunks = node_chunks(w->nodes[i].node);
        chunks_lost(chunks, &lost);
        for (uint32_t f = 0; f < w->doomed_count; f++) {
            destroyed += w->doomed[f].destroyed && chunks_is_lost(chunks, &w->doomed[f].chunk);
        }
        if (lost.count > destroyed) {
            swarm_fail(w, "node %" PRIu32 " declares a chunk lost that no fault has destroyed", i + 1);
        }
    }
}
