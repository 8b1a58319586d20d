/* Remote clients: their rights, the root group's record of each, and their handshake (crypto/TRUST.md).
 *
 *   client  knock, Noise 1           Noise 3 with access_hello            MULTIPLEX, requests ...
 *   node                    Noise 2                             ACCESS                    responses, ACCESS ...
 *
 * The knock and the handshake use ACCESS_PROTOCOL as their prologue, so no client session is a member's session. The
 * client sends nothing until ACCESS has admitted it. The node repeats ACCESS when the member table changes, and sends
 * it with an error before it closes the connection. ACCESS belongs to no request.
 *
 * A client that does not know which member is at an address knocks with the zero key. */
#ifndef SHOAL_ACCESS_H
#define SHOAL_ACCESS_H

#include "crypto/session.h"
#include "crypto/ticket.h"
#include "dht/members.h"
#include "node/base/schema.h"

#define ACCESS_PROTOCOL "shoal client 1"
#define ACCESS_KEY_SIZE IDENTITY_PUBLIC_SIZE
#define ACCESS_NAME_MAX 48        /* of a requested client name; the root group may add a suffix */
#define ACCESS_NAME_SIZE 64       /* with the suffix and the terminator */
#define ACCESS_CALLER_SIZE 112    /* of a caller's name in audit events, with the terminator */
#define ACCESS_PREFIX_MAX 255     /* bytes of one prefix */
#define ACCESS_PREFIXES_SIZE 1024 /* bytes of all prefixes, with their separators and the terminator */
#define ACCESS_NODES_MAX 32       /* rows of ACCESS */
#define ACCESS_PAGE_MAX 100       /* records or tickets in one response */
#define ACCESS_LIFETIME_MAX_MS ((uint64_t)3660 * 24 * 3600 * 1000)

/* Each class includes those before it. The numbers are stored. */
enum access_class { ACCESS_READ, ACCESS_WRITE, ACCESS_ADMIN, ACCESS_CLASSES };

struct access_rights {
    uint8_t access; /* enum access_class */
    /* Lines of the form "BUCKET/KEY-PREFIX\n", sorted; none begins with another. Without one, all names are allowed.
     * The write prefixes of a reader follow in the same form, each after ACCESS_WRITE_MARK. */
    char prefixes[ACCESS_PREFIXES_SIZE];
};

/* A reader may also change the names under its write prefixes, which lie within the names that it reads. No name begins
 * with the mark, so a program of release 0.3.0 takes such a client for a reader of at most the same names. */
#define ACCESS_WRITE_MARK "write:"
/* Whether the rights limit the names that the client reads. */
bool access_has_prefixes(const struct access_rights *rights);
bool access_has_write_prefixes(const struct access_rights *rights);
/* The rights that apply to a change: write access to the write prefixes if there are any, and otherwise the same. */
void access_for_changes(const struct access_rights *rights, struct access_rights *out);
/* Makes the prefixes of `writer` the write prefixes. Call it once, after the last access_add_prefix. ERR_TOO_LARGE. */
int access_set_write_prefixes(struct access_rights *rights, const struct access_rights *writer);

/* A monitor may read only the status and the metrics. It is stored and sent as read access to this one prefix, whose
 * spaces only admins can use. Programs of release 0.3.0 can therefore decode its record, and deny it everything. */
#define ACCESS_MONITOR_PREFIXES "s3-system/monitor/\n"
bool access_is_monitor(const struct access_rights *rights);

/* The part of a client ticket that passes to each client that logs in with it. */
struct access_grant {
    char name[ACCESS_NAME_SIZE]; /* "": the client chooses */
    struct access_rights rights;
    uint64_t lifetime_ms; /* from the login; 0: unlimited */
    char created_by[ACCESS_CALLER_SIZE];
};

/* A registered client. Only its rights and `connected_ms` change, and revocation deletes it. */
struct access_record {
    uint8_t key[ACCESS_KEY_SIZE]; /* Ed25519 */
    struct access_grant grant;    /* with the client's unique name */
    uint8_t ticket[TICKET_ID_SIZE];
    uint64_t created_ms;       /* since 1970 */
    uint64_t expires_stamp_ms; /* by the root group's stamps; 0: never */
    uint64_t connected_ms;     /* since 1970; it was connected then, and at most ACCESS_NOTE_MS later; 0: unknown */
};
#define ACCESS_NOTE_MS ((uint64_t)10 * 60 * 1000)

/* The payload of the client's last handshake message. */
struct access_hello {
    uint8_t key[ACCESS_KEY_SIZE]; /* the session's static key derives from it */
    bool logs_in;                 /* the other fields are set, and the node registers the key */
    uint8_t ticket[TICKET_ID_SIZE];
    uint8_t proof[TICKET_PROOF_SIZE]; /* ticket_prove_login */
    char name[ACCESS_NAME_SIZE];      /* used if the ticket has none */
};

/* A row of ACCESS: a member that the client may connect to. */
struct access_node {
    uint8_t id[IDENTITY_PUBLIC_SIZE];
    char addr[MEMBER_ADDR_SIZE];
};

struct access_prologue {
    uint8_t bytes[sizeof(ACCESS_PROTOCOL) - 1 + SWARM_ID_SIZE];
};
struct access_prologue access_prologue_of(const uint8_t swarm[SWARM_ID_SIZE]);
/* Decodes the client's hello of an open session. Returns ERR_AUTH unless the session has proved the hello's key. */
int access_read_hello(const struct session *session, struct access_hello *out);

extern const struct schema access_rights_schema, access_grant_schema, access_record_schema, access_hello_schema,
    access_node_schema;

const char *access_class_name(enum access_class access);
/* 1 to ACCESS_NAME_MAX characters from [A-Za-z0-9._@-], starting with a letter or digit. */
bool access_name_valid(const char *name);
/* Returns when the record expires, in milliseconds since 1970, or 0 for never. */
uint64_t access_expires_ms(const struct access_record *record);

/* Copies a prefix without its "s3://". "s3://BUCKET" selects the whole bucket. A truncated one is still too long. */
#define ACCESS_TYPED_SIZE (ACCESS_PREFIX_MAX + 2)
void access_strip_scheme(const char *typed, char out[ACCESS_TYPED_SIZE]);
/* Adds a prefix as users write it: without a slash, it selects keys of the default bucket. Returns ERR_INVALID if no
 * name can begin with it, and ERR_TOO_LARGE. */
int access_add_prefix(struct access_rights *rights, const char *prefix, size_t size);
/* Whether access_add_prefix could have built the prefixes, an admin has none, and only a reader has write prefixes. */
bool access_rights_valid(const struct access_rights *rights);

struct access_prefix {
    const char *bytes; /* not terminated */
    size_t size;
};
/* Advances to the next prefix in order, other than a write prefix. Start with a zeroed `at`. Returns false at the end.
 */
bool access_next_prefix(const struct access_rights *rights, struct access_prefix *at);
/* Clients keep the lock NAME in the space lock/NAME, and likewise for the other recipes. Returns the size of "lock/" or
 * its like at the start of the name, or 0. */
size_t access_recipe_size(const char *name, size_t size);
/* Whether the prefix names one pool, lock, queue or the like: it lies below "jobs/" or a recipe, and does not end with
 * punctuation. "jobs/a" covers "jobs/a" and "jobs/a/x", but not "jobs/a-b". No prefix may begin with another, so the
 * same right also has the form of two prefixes: "jobs/a/", and "jobs/a" followed by ACCESS_NAME_END. */
bool access_prefix_is_name(struct access_prefix prefix);
#define ACCESS_NAME_END '$'
/* Whether the rights cover this name. */
bool access_covers(const struct access_rights *rights, const char *name, size_t size);
/* Whether they cover every name of its bucket that begins with `start`. */
bool access_covers_all(const struct access_rights *rights, const char *start, size_t size);
/* Whether a prefix of the rights begins with `listed`, which is a prefix as users write it. */
bool access_prefix_within(struct access_prefix prefix, const char *listed, size_t size);

/* Writes the prefix of the spaces that record transaction ids. Clients share them only if their prefixes are equal. */
#define ACCESS_TXN_IDS "txn-id/" /* for a client without prefixes */
#define ACCESS_TXN_IDS_SIZE 32
void access_txn_ids_prefix(const struct access_rights *rights, char out[ACCESS_TXN_IDS_SIZE]);

#endif
