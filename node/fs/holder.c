/* The read leases of one mount, their recalls, and its polls. */
#include <stdlib.h>
#include <string.h>
#include "crypto/check.h"
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "node/fs/holder_internal.h"

#define WORD_BITS 64
#define HOLDER_WORDS_MAX 16384
#define NODE_WORDS_MAX 65536     /* about 6 MB */
#define HOLDER_WORDS_MIN 32      /* even beyond that, or each query of a new holder would cause a recall */
#define SLOW_MS (FS_TERM_MS / 2) /* for an acknowledgement */
#define BARRED_MS 30000

/* The leases on WORD_BITS consecutive inodes. */
struct lease_word {
    uint64_t key, bits;
    UT_hash_handle hh;
};

static struct lease_word *word_find(const struct fs_holder *holder, uint64_t inode) {
    const uint64_t key = inode / WORD_BITS;
    struct lease_word *word;
    HASH_FIND(hh, holder->leases, &key, sizeof(key), word);
    return word;
}

static uint64_t bit_of(uint64_t inode) {
    return UINT64_C(1) << (inode % WORD_BITS);
}

static void words_free(struct fs_holder *holder) {
    struct lease_word *word = holder->leases;
    CHECK(holder->fs->lease_words >= HASH_COUNT(holder->leases));
    holder->fs->lease_words -= HASH_COUNT(holder->leases);
    HASH_CLEAR(hh, holder->leases);
    for (struct lease_word *next; word; word = next) {
        next = word->hh.next;
        free(word);
    }
}

/* ---- recalls ---- */

static void add_recall(struct fs_holder *holder, uint64_t inode, uint64_t index) {
    CHECK(holder->delivered <= holder->count && holder->count < FS_RECALLS_MAX);
    if (holder->count == 0) {
        holder->first_index = index;
    }
    if (holder->count == holder->delivered) {
        holder->undelivered_index = index;
    }
    put_u64(holder->recalls[holder->count++], inode);
}

static void recall_all(struct fs_holder *holder, uint64_t index) {
    const uint64_t first_index = holder->count > 0 ? holder->first_index : index;
    words_free(holder);
    holder->count = holder->delivered = 0;
    add_recall(holder, FS_ALL_INODES, first_index);
}

void holder_recall(struct fs_holder *holder, uint64_t inode, uint64_t index) {
    if (inode == FS_ALL_INODES) {
        recall_all(holder, index);
        return;
    }
    struct lease_word *word = word_find(holder, inode);
    if (!word || !(word->bits & bit_of(inode))) {
        return;
    }
    if (holder->count == FS_RECALLS_MAX) {
        recall_all(holder, index);
        return;
    }
    word->bits &= ~bit_of(inode);
    if (word->bits == 0) {
        HASH_DEL(holder->leases, word);
        holder->fs->lease_words--;
        free(word);
    }
    add_recall(holder, inode, index);
}

/* The mount assumes the grant, so a lease that cannot be recorded must be recalled. */
void holder_grant(struct fs_holder *holder, uint64_t inode, uint64_t index) {
    struct lease_word *word = word_find(holder, inode);
    if (word) {
        word->bits |= bit_of(inode);
        return;
    }
    const uint32_t most = holder->fs->lease_words < NODE_WORDS_MAX ? HOLDER_WORDS_MAX : HOLDER_WORDS_MIN;
    if (HASH_COUNT(holder->leases) < most) {
        word = malloc(sizeof(*word));
    }
    if (!word) {
        recall_all(holder, index);
        return;
    }
    *word = (struct lease_word){.key = inode / WORD_BITS, .bits = bit_of(inode)};
    HASH_ADD(hh, holder->leases, key, sizeof(word->key), word);
    holder->fs->lease_words++;
}

/* ---- polls ---- */

/* Each response has all open recalls, so the mount cannot begin a new term without them. */
static void respond(struct fs_holder *holder, struct peers_call *call, bool renews) {
    if (holder->count > holder->delivered) {
        holder->token = random_u64(holder->fs->params.random);
        holder->delivered = holder->count;
        holder->delivered_ms = clock_now_ms(holder->fs->params.clock);
    }
    const struct space_bytes recalls = {(const uint8_t *)holder->recalls, holder->count * sizeof(holder->recalls[0])};
    fs_reply(call, &(const struct fs_response){.more = !renews,
                                               .number = holder->token,
                                               .name = {holder->space_report, FS_SPACE_REPORT_SIZE},
                                               .data = recalls});
}

void holder_end_poll(struct fs_holder *holder) {
    if (holder->poll) {
        respond(holder, holder->poll, true);
        holder->poll = NULL;
    }
}

static void acknowledge(struct fs_holder *holder) {
    holder->count -= holder->delivered;
    memmove(holder->recalls, holder->recalls + holder->delivered, holder->count * sizeof(holder->recalls[0]));
    holder->delivered = 0;
    holder->first_index = holder->undelivered_index;
}

void holder_poll(struct fs_holder *holder, struct peers_call *call, const struct fs_request *request, uint64_t index) {
    holder_end_poll(holder);
    holder->polled_ms = clock_now_ms(holder->fs->params.clock);
    const bool has_lapsed = holder->polled_ms >= holder->until_ms;
    if (has_lapsed && holder->count > 0 && holder->leases) {
        recall_all(holder, index); /* Otherwise each of its other leases could delay a writer again. */
    }
    if (request->offset != holder->token) {
        respond(holder, call, false);
        return;
    }
    if (!has_lapsed && holder->delivered > 0 && holder->polled_ms > holder->delivered_ms + SLOW_MS) {
        holder->barred_until_ms = holder->polled_ms + BARRED_MS;
    }
    acknowledge(holder);
    if (holder->polled_ms < holder->barred_until_ms) {
        fs_reply(call, &(const struct fs_response){.refusal = FS_LOCKED});
        return;
    }
    if (has_lapsed && holder->count > 0) {
        respond(holder, call, false);
        return;
    }

    holder->until_ms = holder->polled_ms + FS_TERM_MS + FS_TERM_MARGIN_MS;
    holder->poll = call;
    if (!(request->flags & FS_WAITS)) {
        holder_end_poll(holder);
    }
}

struct fs_holder *holder_new(struct fs *fs, uint64_t id) {
    struct fs_holder *holder = calloc(1, sizeof(*holder));
    CHECK(holder); /* Without it, a response could leave too early. */
    holder->fs = fs;
    holder->id = id;
    holder->polled_ms = clock_now_ms(fs->params.clock);
    holder->token = random_u64(fs->params.random);
    recall_all(holder, 0);
    fs->holders++;
    return holder;
}

void holder_free(struct fs_holder *holder) {
    CHECK(holder->fs->holders > 0);
    holder->fs->holders--;
    words_free(holder);
    free(holder);
}
