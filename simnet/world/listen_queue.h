/* A dial of a paused host normally waits, as if its listen queue were full. */
#ifndef SHOAL_SIM_LISTEN_QUEUE_H
#define SHOAL_SIM_LISTEN_QUEUE_H

struct sim;

/* From now on such a dial from a peer connects, and only its bytes wait. */
void sim_enable_listen_queues(struct sim *s);

#endif
