/* A command of the state machine: all there is to say of one stands in its row, in the file of its family. Private to
 * this folder. */
#ifndef SHOAL_COMMAND_ROW_H
#define SHOAL_COMMAND_ROW_H

#include "node/machine/apply_internal.h"

/* An item that came later than the others. It stands behind them, and is left out when there is nothing to say in it or
 * in those behind it: so what was written before is read, and written again as it was. */
struct command_later {
    bool (*is_said)(const struct command *c);
    void (*put)(const struct command *c, struct buf *out);
    void (*get)(struct cbor_reader *r, struct command *out);
};

/* What a command reads and changes, all of it in one place of the ring: names of a shard, or keys of a space. */
struct claims {
    uint64_t position;
    uint32_t count;
    struct claim {
        struct space_keys keys;
        bool changes;
    } of[SPACE_STEPS_MAX];
};
void claims_name(const struct name *n, bool changes, struct claims *out); /* points into the name */
/* A change of the bucket's record conflicts with every name of the shard, and a read of it with none. */
void claims_bucket(const struct name *bucket, unsigned shard, bool changes, struct claims *out);

struct command_row {
    uint8_t fields;                    /* CBOR items behind the head; the array is exactly as long */
    const struct command_later *later; /* up to one that is all zeros; NULL: none */
    void (*put)(const struct command *c, struct buf *out);
    void (*get)(struct cbor_reader *r, struct chunk_ref *space, struct command *out);
    /* A pure function of the command and the arc. NULL: it belongs to the root. */
    bool (*belongs)(const struct machine_arc *arc, const struct command *c);
    machine_handler *apply;
    unsigned traits;                             /* command.h */
    bool (*adds_bytes)(const struct command *c); /* of one of which some do. NULL: as the traits say */
    bool carries;                                /* a command of a transaction: it adds bytes if that does */
    /* Whether it succeeds whatever the state is, with which version under the name. NULL: that depends on the state. */
    bool (*is_blind)(const struct command *c, struct version *ret_version);
    /* Who has them may be part of a transaction over several groups, and waits for those that are. */
    void (*claims)(const struct command *c, struct claims *out);
};

#define COMMAND_ROW_DECLARE(id, name) extern const struct command_row command_##name;
COMMANDS(COMMAND_ROW_DECLARE)
#undef COMMAND_ROW_DECLARE

const struct command_row *command_row(enum command_kind kind);

/* command_parts.c: a name and a version, which more than one family has. */
void command_put_version(const struct command *c, struct buf *out);
void command_get_version(struct cbor_reader *r, struct chunk_ref *space, struct command *out);

#endif
