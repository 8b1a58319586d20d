/* Elects one of the gateways that have webhooks, and passes the rules of all buckets to its delivery. The election only
 * avoids duplicates: two gateways that deliver at once lose no event. */
#ifndef SHOAL_S3_NOTIFIER_H
#define SHOAL_S3_NOTIFIER_H

#include "cli/gateways/s3/events/delivery.h"

struct s3_notifier;
struct s3_notifier *s3_notifier_open(struct shoal *shoal, uv_loop_t *loop, struct s3_delivery *delivery);
/* Call it before s3_delivery_close. The loop must run once more. NULL is fine. */
void s3_notifier_close(struct s3_notifier *n);

#endif
