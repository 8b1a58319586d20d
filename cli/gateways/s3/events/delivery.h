/* Delivers the changes in the feeds of buckets to webhooks.
 *
 * A subscription is one bucket with its rules. It has a lane for each partition and each webhook that the rules name.
 * A lane keeps its position in memory, and a feed is trimmed only up to the slowest lane. A failing webhook therefore
 * delays no other, and a new process repeats changes but skips none.
 *
 * Each webhook has a fixed number of senders, which bounds memory and connections. A sender serves one lane at a time:
 *
 *     idle ──▶ trim, if possible ──▶ read a page ──▶ post its matching changes, one by one ──▶ idle
 *
 * After a failure it drops the page, and the lane waits before its next turn. */
#ifndef SHOAL_S3_DELIVERY_H
#define SHOAL_S3_DELIVERY_H

#include "cli/gateways/s3/events/webhook.h"
#include "cli/lib/shoal.h"
#include "node/base/prometheus.h"

struct s3_delivery;
/* The arguments must outlive it. */
struct s3_delivery *s3_delivery_open(struct shoal *shoal, uv_loop_t *loop, const struct s3_webhooks *webhooks,
                                     const char *region);
/* Call it before shoal_close. The loop must run once more. */
void s3_delivery_close(struct s3_delivery *d);

/* Adds, replaces or removes the subscription of a row of rules (rules.h). */
void s3_delivery_update(struct s3_delivery *d, const struct shoal_key *row);
/* Removes all subscriptions. */
void s3_delivery_clear(struct s3_delivery *d);
void s3_delivery_write_metrics(const struct s3_delivery *d, struct prometheus *prometheus);

#endif
