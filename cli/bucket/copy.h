/* Gives a copy of a bucket the description of its source, before any file arrives. */
#ifndef SHOAL_BUCKET_COPY_H
#define SHOAL_BUCKET_COPY_H

#include "cli/bucket/description.h"

#define BUCKET_WARNING_SIZE 1024

struct bucket_copy {
    struct shoal *shoal; /* of the target */
    const struct bucket_description *source;
    json_t *source_holders; /* see namesakes.h; NULL if the caller has separated the namesakes */
    struct found_bucket target;
    /* The target keeps its own rules of these two kinds, which remove files and announce them. */
    bool omits_lifecycle, omits_events;
    bool keeps_access_rules; /* It also keeps each rule on access that the source lacks. */
};

/* Creates the missing target, as far as the client's access allows. S3 rules name their bucket, so they and the owner
 * go only to a target of the same name. This function and the next print each change of a rule on access, and then read
 * `target` again. */
int bucket_copy_create(struct bucket_copy *copy);
/* Gives an existing target the source's quota and rules, and each protection that it lacks and can have. */
int bucket_copy_update(struct bucket_copy *copy);
/* Only prints the changes of rules on access that one of those two would make. */
void bucket_copy_preview(const struct bucket_copy *copy);
/* Writes a warning if the target may protect its files less than the source does, and otherwise an empty text. */
void bucket_copy_review(const struct bucket_copy *copy, char out[BUCKET_WARNING_SIZE]);
/* Whether bucket_copy_update would raise the target's versioning, lock, retention or encryption. */
bool bucket_copy_lacks_protection(const struct bucket_copy *copy);
/* Whether the source has a storage policy, and the target was never given one. An update does not copy it. */
bool bucket_copy_lacks_storage(const struct bucket_copy *copy);

#endif
