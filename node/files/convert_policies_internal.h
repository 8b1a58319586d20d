/* The storage policies on which the walks of convert.c have relied. They let a walk skip references, and an arc rest
 * until its deadline. The notice of a change may be lost, so the policies are read again periodically. */
#ifndef SHOAL_CONVERT_POLICIES_INTERNAL_H
#define SHOAL_CONVERT_POLICIES_INTERNAL_H

#include "node/files/internal.h"

struct seen_policy;

struct seen_policies {
    struct files *files;
    void (*cleared)(struct seen_policies *s); /* all arcs must be walked again */
    struct seen_policy *by_bucket;
    struct seen_policy *next; /* to be read */
    uint32_t round_count;     /* policies that this round has read */
    struct timer round;
    bool is_reading;
    bool is_outdated; /* a policy has changed, or did not fit */
};

void seen_policies_init(struct seen_policies *s, struct files *f, void (*cleared)(struct seen_policies *s));
void seen_policies_release(struct seen_policies *s);
/* Reads some policies again after a period, unless that is under way. A difference clears them. */
void seen_policies_reread(struct seen_policies *s);
/* Forgets all policies, and calls `cleared`. */
void seen_policies_clear(struct seen_policies *s);
/* Returns NULL if the name's bucket is unknown. */
const struct storage_policy *seen_policies_find(const struct seen_policies *s, const struct name *name);
void seen_policies_note(struct seen_policies *s, const struct name *name, const struct storage_policy *policy);

#endif
