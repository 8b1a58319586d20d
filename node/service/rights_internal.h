/* The rights check: an access class times name prefixes (node/wire/access.h). Pure.
 *
 * Every request passes rights_check before its operation begins. A request kind without a rule needs the admin class.
 * Listings pass the check and then use the last functions here to leave out the names that the client may not read. */
#ifndef SHOAL_RIGHTS_INTERNAL_H
#define SHOAL_RIGHTS_INTERNAL_H

#include "node/wire/name.h"
#include "node/wire/client.h"

#define RIGHTS_BODY_MAX ((size_t)1024 * 1024) /* no body with names is larger */

static inline bool rights_have_prefixes(const struct access_rights *rights) {
    return rights->prefixes[0] != '\0';
}

/* Returns 0, or ERR_DENIED with the reason in `why`. */
int rights_check(const struct access_rights *rights, const struct client_message *m, char why[CLIENT_MESSAGE_MAX]);
/* Whether the request's body must pass rights_check_body before the operation receives any of it. */
bool rights_need_body(const struct access_rights *rights, enum client_kind kind);
/* As rights_check, for the whole body. Returns ERR_INVALID if the body is malformed. */
int rights_check_body(const struct access_rights *rights, enum client_kind kind, struct space_bytes body,
                      char why[CLIENT_MESSAGE_MAX]);

enum access_class rights_class_of(const struct client_message *m);
bool rights_have_rule(enum client_kind kind);
/* Whether the request monitors or manages the swarm, and so may use the slots that are reserved for operators. */
bool rights_is_operational(enum client_kind kind);

bool rights_cover_space(const struct access_rights *rights, struct space_text name);
enum bucket_coverage { BUCKET_HIDDEN, BUCKET_PARTLY_COVERED, BUCKET_COVERED };
enum bucket_coverage rights_cover_bucket(const struct access_rights *rights, struct client_text bucket);
/* For a listing of `listed`, which the rights cover only in part: advances to their next prefix within it that can
 * have keys from the key `last` on. Start with a zeroed `at`. Returns false at the end. */
bool rights_next_listed(const struct access_rights *rights, struct client_text listed, struct client_text last,
                        struct access_prefix *at);

#endif
