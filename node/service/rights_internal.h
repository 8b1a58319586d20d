/* The rights check: an access class times name prefixes (node/wire/access.h). Pure.
 *
 * Every request passes rights_check with the rule of its operation, before the operation begins.
 * Listings pass the check and then use the last functions here to leave out the names that the client may not read. */
#ifndef SHOAL_RIGHTS_INTERNAL_H
#define SHOAL_RIGHTS_INTERNAL_H

#include "node/wire/name.h"
#include "node/wire/client.h"

#define RIGHTS_BODY_MAX ((size_t)1024 * 1024) /* no body with names is larger */

static inline bool rights_have_prefixes(const struct access_rights *rights) {
    return access_has_prefixes(rights);
}

/* The names that the prefixes of a client must cover. 0 is invalid, so that no request lacks a rule. */
enum rights_names {
    NAMES_NONE = 1,  /* the request has none, or the operation filters its response */
    NAMES_GET,       /* u.get.name */
    NAMES_PUT,       /* u.put.name */
    NAMES_COMPOSE,   /* u.put.name, and the files that the body lists */
    NAMES_PIECES,    /* u.put.name, and the pieces in the body */
    NAMES_UPDATE,    /* u.update.name */
    NAMES_COPY,      /* u.copy.from and u.copy.to */
    NAMES_LISTING,   /* some names under u.ls.prefix */
    NAMES_BUCKET,    /* all names in u.bucket.bucket */
    NAMES_IN_BUCKET, /* some names in u.bucket.bucket */
    NAMES_BUCKETS,   /* the same, if the request selects one bucket */
    NAMES_FS,        /* all names in u.fs.bucket, or in the request's scope */
    NAMES_SPACE,     /* u.space.name */
    NAMES_STEPS,     /* u.space.name; steps in the body that write also need the write class */
    NAMES_COMMIT,    /* the parts in the body */
    NAMES_ALL,       /* all names: the client must have no prefixes */
    NAMES_SWARM,     /* the same, for a request that monitors or manages the swarm */
    NAMES_KINDS
};

struct rights_rule {
    enum access_class access;
    enum rights_names names;
    bool monitor; /* a client with monitor access may send the request */
    bool (*needs_admin)(
        const struct client_message *message); /* NULL, or whether this message needs more than `access` */
    bool (*needs_only_read)(const struct client_message *message); /* NULL, or whether it needs less */
};

static inline enum access_class rights_class_of(const struct rights_rule *rule, const struct client_message *message) {
    if (rule->needs_only_read && rule->needs_only_read(message)) {
        return ACCESS_READ;
    }
    return rule->needs_admin && rule->needs_admin(message) ? ACCESS_ADMIN : rule->access;
}

/* Returns 0, or ERR_DENIED or ERR_NOT_FOUND with the reason in `why`. */
int rights_check(const struct access_rights *rights, const struct rights_rule *rule,
                 const struct client_message *message, char why[CLIENT_MESSAGE_MAX]);
/* Whether the request's body must pass rights_check_body before the operation receives any of it. */
bool rights_need_body(const struct access_rights *rights, const struct rights_rule *rule);
/* As rights_check, for the whole body. Returns ERR_INVALID if the body is malformed. For NAMES_STEPS, `may_change` is
 * the result of rights_may_change_space for the request's space. */
int rights_check_body(const struct access_rights *rights, const struct rights_rule *rule, bool may_change,
                      struct space_bytes body, char why[CLIENT_MESSAGE_MAX]);

/* False for a job's copy of a file that the rights may not cover (node/base/job_copy.h). `may_publish` marks the
 * requests with which an agent publishes outputs: a move, and a listing of current files. */
bool rights_cover_original(const struct access_rights *rights, struct client_text name, bool may_publish);
bool rights_may_change_space(const struct access_rights *rights, struct space_text name);
bool rights_cover_space(const struct access_rights *rights, struct space_text name);
enum bucket_coverage { BUCKET_HIDDEN, BUCKET_PARTLY_COVERED, BUCKET_COVERED }; /* in ascending order */
enum bucket_coverage rights_cover_bucket(const struct access_rights *rights, struct client_text bucket);
/* For a listing of `listed`, which the rights cover only in part: advances to their next prefix within it that can
 * have keys from the key `last` on. Start with a zeroed `at`. Returns false at the end. */
bool rights_next_listed(const struct access_rights *rights, struct client_text listed, struct client_text last,
                        struct access_prefix *at);
/* Whether one of the prefixes lies within `listed`. */
bool rights_overlap(const struct access_rights *rights, struct client_text listed);

#endif
