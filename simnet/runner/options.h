/* Parses and formats the command-line options that define a run. */
#ifndef SHOAL_SIM_OPTIONS_H
#define SHOAL_SIM_OPTIONS_H

#include "simnet/runner/run.h"

/* Rows for getopt_long. */
#define OPTIONS_OF_A_RUN                                                                              \
    {"seed", required_argument, NULL, 's'}, {"nodes", required_argument, NULL, 'n'},                  \
        {"minutes", required_argument, NULL, 'm'}, {"seconds", required_argument, NULL, 'e'},         \
        {"arcs", required_argument, NULL, 'a'}, {"replicas", required_argument, NULL, 'c'},           \
        {"skip-faults", required_argument, NULL, 'F'}, {"only-faults", required_argument, NULL, 'f'}, \
        {"skip-requests", required_argument, NULL, 'A'}, {                                            \
        "only-requests", required_argument, NULL, 'k'                                                 \
    }

#define OPTIONS_HELP                                                                   \
    "  --nodes N       Simulate N hosts (default 5).\n"                                \
    "  --minutes N     Inject faults for N simulated minutes (default 10).\n"          \
    "  --seconds N     Like --minutes, in seconds.\n"                                  \
    "  --arcs N        Use N arcs, a power of two (default 16).\n"                     \
    "  --replicas N    Keep N replicas of each arc (default 3).\n"                     \
    "  --skip-faults LIST, --only-faults LIST\n"                                       \
    "                  Skip or select drawn faults by number, as in 1-5,9, or none.\n" \
    "  --skip-requests LIST, --only-requests LIST\n"                                   \
    "                  Skip or select client requests: 2 is all of client 2;\n"        \
    "                  2:1-5,9/3 is some of client 2 and all of client 3.\n"

void options_init(struct run_options *out);
/* Makes a deep copy, which the caller must release. */
void options_copy(const struct run_options *from, struct run_options *out);
/* In a swarm of the default size, all nodes share groups. Every eighth seed therefore has more nodes and fewer arcs. */
struct swarm_shape {
    uint32_t nodes;
    unsigned bits;
};
struct swarm_shape options_shape(const struct run_options *options);
void options_release(struct run_options *options);
/* Applies one of the options above. Returns false if it is invalid, usually with a message on standard error. */
bool options_take(int option, const char *text, struct run_options *out);
/* Formats the seed and every option that differs from its default. Truncates and returns as snprintf does. */
size_t options_format(const struct run_options *options, char *out, size_t out_size);
/* Parses a number in [low, high]. On error, prints a message on standard error and returns false. */
bool options_number(const char *text, uint64_t low, uint64_t high, uint64_t *out);

#endif
