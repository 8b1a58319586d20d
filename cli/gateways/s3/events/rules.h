/* The notification rules of a bucket. Pure.
 *
 * They are the row notify/NAME/CREATED of the configuration space, as a <NotificationConfiguration>. Unlike the other
 * settings (buckets/config.h), the row outlives its bucket until the last events are delivered. Its revision is the
 * serial of the bucket's feed. A row without rules stands for a feed that has yet to be stopped.
 *
 * Release 0.4.0 reported copies as puts, so a rule for puts also gets them unless S3_NOTIFY_EXACT ends its row. Rows of
 * 0.5.0 lack that mark too. Their receivers may copy each new object onto itself, so such a copy is never a put. */
#ifndef SHOAL_S3_EVENT_RULES_H
#define SHOAL_S3_EVENT_RULES_H

#include <inttypes.h>

#include "cli/gateways/s3/xml/document.h"
#include "cli/lib/shoal_gateway.h"
#include "node/base/s3_config.h"

#define S3_NOTIFY_ROOT "NotificationConfiguration"
#define S3_NOTIFY_EXACT "<!--exact events-->"

struct s3_event_rule {
    const char *id, *webhook, *prefix, *suffix; /* none is NULL */
    unsigned kinds;                             /* bit N stands for row N of the event types */
};
struct s3_event_rules {
    struct s3_event_rule *rules;
    struct shoal_feed_rule *filter; /* for the feed; each one selects all that its rule matches */
    size_t count;
    bool takes_copies_as_puts;
};

/* The rules point into the arena and the document. */
bool s3_event_rules_parse(struct http_arena *arena, const struct s3_element *root, struct s3_event_rules *out,
                          struct s3_refusal *why);
/* The size of a row's value without S3_NOTIFY_EXACT. */
size_t s3_event_document_size(const struct shoal_key *row);
/* Returns the first rule that sends the change to this webhook, or NULL. */
const struct s3_event_rule *s3_event_rules_match(const struct s3_event_rules *rules, const char *webhook,
                                                 const struct shoal_change *change);
/* Such as "s3:ObjectCreated:Put". The rule has matched the change. */
const char *s3_event_name(const struct s3_event_rule *rule, const struct shoal_change *change);

#endif
