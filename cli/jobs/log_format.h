/* The stored form of an attempt's output: a ring of files, so that a log is bounded without deleting or listing.
 *
 * Segment N is the file named N modulo LOG_RING_SEGMENTS. The agent stores it again as it grows, until it is closed.
 * Numbers are big-endian.
 *
 *     segment:  format (1 byte), closed (1), N (8), frames
 *     frame:    stream (1), size (4), offset (8), bytes
 *
 * An offset counts the bytes of both streams before the frame, so a jump shows how many were dropped. */
#ifndef SHOAL_JOB_LOG_FORMAT_H
#define SHOAL_JOB_LOG_FORMAT_H

#include <inttypes.h>
#include <stdio.h>

#include "cli/lib/shoal.h"

#define LOG_FORMAT 1
#define LOG_RING_SEGMENTS 1024
#define LOG_SEGMENT_MAX ((size_t)1 << 20)
#define LOG_FRAME_MAX ((size_t)32 * 1024) /* without its header */
#define LOG_FILE_NAME_SIZE (SHOAL_NAME_MAX + 8)

enum { LOG_AT_CLOSED = 1, LOG_AT_SEGMENT = 2, LOG_SEGMENT_HEADER_SIZE = 10 };
enum { LOG_AT_SIZE = 1, LOG_AT_OFFSET = 5, LOG_FRAME_HEADER_SIZE = 13 };

static inline void log_segment_name(const char *folder, uint64_t segment, char out[LOG_FILE_NAME_SIZE]) {
    (void)snprintf(out, LOG_FILE_NAME_SIZE, "%s%" PRIu64, folder, segment % LOG_RING_SEGMENTS);
}

#endif
