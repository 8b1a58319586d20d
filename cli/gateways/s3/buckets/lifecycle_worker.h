/* Applies the lifecycle rules of all buckets. Every gateway has a worker, and the one that wins an election does the
 * work: when it is elected, when rules change, and after each midnight UTC. Every removal names the version that was
 * found due, so a second worker or a concurrent put is harmless. */
#ifndef SHOAL_S3_LIFECYCLE_WORKER_H
#define SHOAL_S3_LIFECYCLE_WORKER_H

#include "cli/gateways/s3/buckets/config.h"

struct s3_lifecycle_worker;
struct s3_lifecycle_worker *s3_lifecycle_worker_open(struct shoal *shoal, struct s3_config *config, uv_loop_t *loop);
/* Call it before s3_config_close. The loop must run once more. */
void s3_lifecycle_worker_close(struct s3_lifecycle_worker *w);

#endif
