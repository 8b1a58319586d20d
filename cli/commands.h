/* The command table. To add a command, define `const struct cli_command command_NAME` in a file of its own and add the
 * row COMMAND(NAME) here. `shoal help`, the man page and the shell completions list the commands in this order. */
#ifndef SHOAL_CLI_COMMANDS_H
#define SHOAL_CLI_COMMANDS_H

// clang-format off
#define CLI_COMMANDS(TOPIC, COMMAND) \
    TOPIC("Set up a swarm") \
    COMMAND(serve) \
    COMMAND(setup) \
    COMMAND(init) \
    COMMAND(node) \
    COMMAND(invite) \
    TOPIC("Use a swarm without a node") \
    COMMAND(login) \
    COMMAND(logout) \
    COMMAND(client) \
    TOPIC("Store files") \
    COMMAND(put) \
    COMMAND(get) \
    COMMAND(cat) \
    COMMAND(sync) \
    COMMAND(check) \
    COMMAND(cp) \
    COMMAND(mv) \
    COMMAND(compose) \
    COMMAND(ls) \
    COMMAND(du) \
    COMMAND(rm) \
    COMMAND(undo) \
    COMMAND(share) \
    COMMAND(bucket) \
    COMMAND(stat) \
    COMMAND(digest) \
    TOPIC("Share a file system") \
    COMMAND(mount) \
    COMMAND(snapshot) \
    TOPIC("Serve S3 clients") \
    COMMAND(s3) \
    COMMAND(key) \
    COMMAND(sse_key) \
    COMMAND(notifications) \
    TOPIC("Coordinate programs") \
    COMMAND(kv) \
    COMMAND(counter) \
    COMMAND(lock) \
    COMMAND(semaphore) \
    COMMAND(elect) \
    COMMAND(barrier) \
    COMMAND(queue) \
    COMMAND(service) \
    COMMAND(dns) \
    COMMAND(txn) \
    COMMAND(space) \
    COMMAND(etcd) \
    TOPIC("Run jobs") \
    COMMAND(run) \
    COMMAND(job) \
    COMMAND(agent) \
    TOPIC("Monitor a swarm") \
    COMMAND(status) \
    COMMAND(web) \
    COMMAND(peers) \
    COMMAND(metrics) \
    COMMAND(bench) \
    TOPIC("Maintain and repair nodes") \
    COMMAND(ok_to_stop) \
    COMMAND(maintain) \
    COMMAND(set) \
    COMMAND(drain) \
    COMMAND(remove) \
    COMMAND(scrub) \
    COMMAND(bandwidth) \
    COMMAND(lost) \
    COMMAND(upgrade) \
    COMMAND(vouch) \
    COMMAND(backup) \
    COMMAND(restore) \
    COMMAND(abandon) \
    COMMAND(yield) \
    COMMAND(reclaim) \
    COMMAND(rescue) \
    COMMAND(import) \
    TOPIC("About this program") \
    COMMAND(help) \
    COMMAND(version)
// clang-format on

#endif
