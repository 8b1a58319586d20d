/* Lists the agents of a pool, and drains one. */
#include "cli/jobs/agent/agent_admin.h"

#include <inttypes.h>
#include <string.h>

#include "cli/jobs/polled.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define VIEW_TIMEOUT_MS 30000
#define MILLI 1000.0
#define CELL_SIZE 48
#define COLUMN_GAP 2

static const char *state_of(const struct shoal_agent_info *agent) {
    if (agent->drain == SHOAL_DRAIN_NONE) {
        return agent->fault ? "broken" : "active";
    }
    return agent->attempts > 0 ? "draining" : "drained";
}

void agent_print_json(struct json_writer *writer, const struct shoal_agent_info *agent) {
    JSON_PUT_OBJECT(
        writer, NULL, json_text("name", agent->name), json_text("state", state_of(agent)),
        json_text("host", agent->host), json_text("zone", agent->zone), json_uint("attempts", agent->attempts),
        json_decimal("cpus", agent->cpu_milli / MILLI),
        json_decimal("cpus_reserved", agent->cpu_milli_reserved / MILLI), json_big_uint("memory", agent->memory_bytes),
        json_big_uint("memory_reserved", agent->memory_bytes_reserved), json_texts("labels", agent->labels, SIZE_MAX),
        json_texts("features", agent->features, SIZE_MAX), json_text("fault", agent->fault));
}

static void print_cell(const char *text, int width) {
    const int size = (int)strlen(text);
    format_name(stdout, text, (size_t)size);
    printf("%*s", MAX(width - size, 0) + COLUMN_GAP, "");
}

static void print_line(const struct shoal_agent_info *agent, int name_width, int host_width) {
    char cpus[CELL_SIZE], memory[CELL_SIZE], reserved[FORMAT_SIZE_MAX], total[FORMAT_SIZE_MAX];
    format_size(agent->memory_bytes_reserved, reserved);
    format_size(agent->memory_bytes, total);
    (void)snprintf(cpus, sizeof(cpus), "%g/%g", agent->cpu_milli_reserved / MILLI, agent->cpu_milli / MILLI);
    (void)snprintf(memory, sizeof(memory), "%s/%s", reserved, total);
    print_cell(agent->name, name_width);
    print_cell(agent->host, host_width);
    printf("%-8s  %5" PRIu32 "  %9s  %19s", state_of(agent), agent->attempts, cpus, memory);
    for (size_t i = 0; agent->labels && agent->labels[i]; i++) {
        fputs(i > 0 ? "," : "  ", stdout);
        format_name(stdout, agent->labels[i], strlen(agent->labels[i]));
    }
    putchar('\n');
}

static void print_table(struct shoal_op *view) {
    const struct shoal_agent_info *agent;
    int name_width = (int)strlen("NAME"), host_width = (int)strlen("HOST");
    for (size_t i = 0; shoal_pool_agent(view, NULL, i, &agent) == 0; i++) {
        name_width = MAX(name_width, (int)strlen(agent->name));
        host_width = MAX(host_width, (int)strlen(agent->host));
    }
    printf("%-*s  %-*s  %-8s  %5s  %9s  %19s  LABELS\n", name_width, "NAME", host_width, "HOST", "STATE", "TASKS",
           "CPUS", "MEMORY");
    for (size_t i = 0; shoal_pool_agent(view, NULL, i, &agent) == 0; i++) {
        print_line(agent, name_width, host_width);
    }

    (void)fflush(stdout);
    for (size_t i = 0; shoal_pool_agent(view, NULL, i, &agent) == 0; i++) {
        if (agent->fault) {
            cli_log("agent %s takes no tasks: %s", agent->name, agent->fault);
        }
    }
}

int agent_admin_list(struct shoal *shoal, const char *pool, bool json) {
    const struct shoal_agent_info *agent;
    struct shoal_op *view = shoal_op_set_timeout(shoal_pool_watch(shoal, pool), VIEW_TIMEOUT_MS);
    const int exit_code = cli_report(view, shoal_pool_next(view, NULL));
    if (exit_code != CLI_DONE) {
        goto done;
    }

    if (json) {
        struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
        for (size_t i = 0; shoal_pool_agent(view, NULL, i, &agent) == 0; i++) {
            agent_print_json(&list, agent);
        }
        json_end(&list);
    } else {
        print_table(view);
    }

done:
    shoal_op_free(view);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

/* Returns NULL if the agent is not registered. */
static const struct shoal_agent_info *find_agent(struct shoal_op *view, const char *name) {
    const struct shoal_agent_info *agent;
    for (size_t i = 0; shoal_pool_agent(view, NULL, i, &agent) == 0; i++) {
        if (strcmp(agent->name, name) == 0) {
            return agent;
        }
    }
    return NULL;
}

static void print_outcome(const char *name, const char *state, uint32_t attempts, bool json) {
    if (json) {
        JSON_LINE(stdout, json_text("name", name), json_text("state", state), json_uint("attempts", attempts));
    } else {
        printf("agent %s is %s\n", name, state);
    }
}

int agent_admin_drain(struct shoal *shoal, const char *pool, const char *name, int drain, uint64_t wait_ms, bool json) {
    const struct shoal_agent_info *agent = NULL;
    int exit_code;

    TRY(cli_finish(shoal_agent_drain(shoal, pool, name, drain)));
    const bool waits = drain != SHOAL_DRAIN_NONE && wait_ms > 0;
    const uint64_t began_ms = shoal_now_ms();
    struct shoal_op *view = shoal_op_set_wait(shoal_pool_watch(shoal, pool), VIEW_TIMEOUT_MS);
    int rc = shoal_pool_next(view, NULL);
    if (rc == SHOAL_PENDING) {
        rc = SHOAL_ERR_TIMEOUT;
    }

    while (rc >= 0) {
        agent = find_agent(view, name);
        const bool is_draining = agent && agent->attempts > 0 && agent->drain != SHOAL_DRAIN_NONE;
        if (!waits || !is_draining) {
            break;
        }
        if (shoal_now_ms() - began_ms >= wait_ms) {
            break;
        }
        const uint64_t left_ms = wait_ms - earlier_ms(wait_ms, shoal_now_ms() - began_ms);
        shoal_op_set_wait(view, left_ms);
        rc = shoal_pool_next(view, NULL);
    }

    if (rc < 0) {
        cli_error("agent drain %s: the request is stored, but its progress is unknown: %s", name,
                  shoal_status_text(rc));
        exit_code = cli_exit_of(rc);
    } else if (waits && agent && agent->drain == SHOAL_DRAIN_NONE) {
        cli_error("agent drain %s: another client has cancelled the drain", name);
        exit_code = CLI_FAILED;
    } else if (waits && agent && agent->attempts > 0) {
        cli_error("agent drain %s: timeout; tasks are still running, and the drain continues; --force stops them",
                  name);
        exit_code = CLI_FAILED;
    } else {
        print_outcome(name, agent ? state_of(agent) : "gone", agent ? agent->attempts : 0, json);
        exit_code = cli_finish_output();
    }
    shoal_op_free(view);
    return exit_code;
}
