/* Threads that compute the MD5 of the long bodies of all loops, several in one pass (md5_lanes.h). */
#ifndef SHOAL_S3_MD5_POOL_H
#define SHOAL_S3_MD5_POOL_H

#include <uv.h>

#include "cli/gateways/s3/body/hash.h"

#define S3_MD5_POOL_BLOCK_SIZE ((size_t)128 * 1024)

/* Returns NULL if a thread cannot be started. */
struct s3_md5_pool *s3_md5_pool_open(size_t thread_count);
/* All its streams must be closed. */
void s3_md5_pool_close(struct s3_md5_pool *pool);

/* A stream belongs to the thread of its loop, which calls `progressed` when a function below is worth retrying. */
struct s3_md5_stream *s3_md5_stream_open(struct s3_md5_pool *pool, uv_loop_t *loop, void (*progressed)(void *ctx),
                                         void *ctx);
/* It may be called at any time, also from `progressed`. The loop must run once more. */
void s3_md5_stream_close(struct s3_md5_stream *stream);
/* Returns the most bytes that the next s3_md5_stream_add may copy. After 0, wait for `progressed`. */
size_t s3_md5_stream_space(struct s3_md5_stream *stream);
void s3_md5_stream_add(struct s3_md5_stream *stream, const uint8_t *bytes, size_t size);
/* Writes the digest and returns true, or returns false and must be called again after `progressed`. */
bool s3_md5_stream_finish(struct s3_md5_stream *stream, uint8_t out[S3_MD5_SIZE]);

#endif
