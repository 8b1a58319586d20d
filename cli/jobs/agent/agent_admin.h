/* `shoal agent ls` and `shoal agent drain`. Both print their errors and return an exit code. */
#ifndef SHOAL_JOB_AGENT_ADMIN_H
#define SHOAL_JOB_AGENT_ADMIN_H

#include "cli/lib/shoal_jobs.h"
#include "cli/term/json.h"

int agent_admin_list(struct shoal *shoal, const char *pool, bool json);
/* `drain` is an enum shoal_drain. Unless it cancels a drain, this waits for up to `wait_ms` until no attempt is left.
 */
int agent_admin_drain(struct shoal *shoal, const char *pool, const char *name, int drain, uint64_t wait_ms, bool json);
void agent_print_json(struct json_writer *writer, const struct shoal_agent_info *agent);

#endif
