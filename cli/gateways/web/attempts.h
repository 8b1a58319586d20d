/* Limits the failed attempts to log in: WEB_ATTEMPTS_BURST at once, and then one for each WEB_ATTEMPT_MS. Pure. */
#ifndef SHOAL_WEB_ATTEMPTS_H
#define SHOAL_WEB_ATTEMPTS_H

#include <stdint.h>

#define WEB_ATTEMPTS_BURST 5
#define WEB_ATTEMPT_MS ((uint64_t)60 * 1000)

/* An attempt for an existing S3 key counts for that key, and any other for its address. The two kinds share no counter,
 * so a stranger cannot lock out a key without knowing its access key. */
enum web_attempt_kind { WEB_ATTEMPT_KEY, WEB_ATTEMPT_ADDRESS, WEB_ATTEMPT_KINDS };

struct web_attempts *web_attempts_new(void);
void web_attempts_free(struct web_attempts *all);

/* Counts an attempt as failed, and returns 0. At the limit it counts nothing, and returns the time to wait. */
uint64_t web_attempt_begin(struct web_attempts *all, enum web_attempt_kind kind, const char *name, uint64_t now_ms);
/* Takes back the count of an attempt that has not failed. */
void web_attempt_forgive(struct web_attempts *all, enum web_attempt_kind kind, const char *name);

#endif
