/* The feature of agents that the scheduler provides, and that a submission needs by itself. */
#ifndef SHOAL_JOB_FEATURE_H
#define SHOAL_JOB_FEATURE_H

/* Such an agent checks a job's owner, keeps the outputs of tasks apart, and gives each run its own versions of inputs.
 * A job needs it if one of these rules applies. A schedule with inputs that does not need it is from release 0.9.0. */
#define JOBS_FEATURE_0_10 "shoal-0.10"

#endif
