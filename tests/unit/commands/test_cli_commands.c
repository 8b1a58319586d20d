/* The commands against a node played by the test: each runs in a process of its own, as a user would run it. */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/tree/copy/worker_pool.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/base/file_digest.h"
#include "node/wire/client.h"
#include "tests/unit/test.h"
#include "tests/unit/commands/cli_fixture.h"

#define CHUNKED_SIZE (INLINE_MAX + 1)

static void respond_head_of(struct fixture *f, const char *text) {
    struct client_message m = {.kind = CLIENT_HEAD, .u.head.size = strlen(text)};
    struct digest digest;
    file_digest_inline((const uint8_t *)text, strlen(text), &digest);
    memcpy(m.u.head.digest, digest.bytes, sizeof(m.u.head.digest));
    respond(f, &m);
}

static void respond_head(struct fixture *f, uint64_t size) {
    const struct client_message m = {.kind = CLIENT_HEAD, .u.head.size = size};
    respond(f, &m);
}

static void respond_data(struct fixture *f, const char *text) {
    const struct client_message m = {.kind = CLIENT_DATA,
                                     .u.data = {.bytes = (const uint8_t *)text, .size = strlen(text)}};
    respond(f, &m);
}

static void respond_end(struct fixture *f) {
    const struct client_message m = {.kind = CLIENT_END};
    respond(f, &m);
}

static void assert_text(struct client_text text, const char *expected) {
    assert_int_equal(text.size, strlen(expected));
    assert_memory_equal(text.bytes, expected, text.size);
}

static void write_file(const char *path, size_t size) {
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    for (size_t i = 0; i < size; i++) {
        putc((int)('a' + i % 23), file);
    }
    assert_int_equal(fclose(file), 0);
}

/* --- put -------------------------------------------------------------------------------------------------------- */

TEST(put_sends_the_file_in_blocks_and_waits_for_the_response, set_up, tear_down) {
    struct fixture *f = *state;
    size_t size = UPLOAD_BLOCK + 1000;
    write_file(f->file, size);
    START(f, &command_put, f->file);
    accept_command(f);
    const struct client_message *m = receive(f, CLIENT_PUT);
    assert_text(m->u.put.name, "file");
    assert_int_equal(m->u.put.condition, CLIENT_ANY);
    assert_int_equal(m->u.put.size, size);
    respond(f, &(const struct client_message){.kind = CLIENT_CREDIT, .u.control = {.id = f->request, .bytes = size}});
    for (size_t at = 0; at < size; at += m->u.data.size) {
        m = receive(f, CLIENT_DATA);
        assert_in_range(m->u.data.size, 1, MIN(size - at, UPLOAD_BLOCK));
        assert_int_equal(m->u.data.bytes[0], 'a' + at % 23);
    }
    receive(f, CLIENT_END);
    respond(f, &(const struct client_message){.kind = CLIENT_RESULT, .u.result = {.message = {"", 0}, .size = size}});
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "");
    assert_string_equal(f->err, "");
}

TEST(put_passes_its_condition_on, set_up, tear_down) {
    struct fixture *f = *state;
    write_file(f->file, 1);
    START(f, &command_put, f->file, "docs/x", "--if-version", "000102030405060708090a0b0c0d0e0f");
    accept_command(f);
    const struct client_message *m = receive(f, CLIENT_PUT);
    assert_text(m->u.put.name, "docs/x");
    assert_int_equal(m->u.put.condition, CLIENT_MATCH);
    assert_int_equal(m->u.put.match[15], 15);
    receive(f, CLIENT_DATA);
    receive(f, CLIENT_END);
    response_result(f, ERR_PRECONDITION, "put docs/x: another version is stored: see shoal stat");
    assert_int_equal(finish(f), CLI_PRECONDITION);
    assert_string_equal(f->err, "shoal: put docs/x: another version is stored: see shoal stat\n");
}

TEST(put_stops_sending_after_an_early_refusal, set_up, tear_down) {
    struct fixture *f = *state;
    write_file(f->file, 20 * CLIENT_DATA_MAX);
    START(f, &command_put, f->file, "--if-absent");
    accept_command(f);
    assert_int_equal(receive(f, CLIENT_PUT)->u.put.condition, CLIENT_ABSENT);
    response_result(f, ERR_NO_SPACE, "put file: no space\nleft");
    assert_int_equal(finish(f), CLI_FAILED);
    assert_string_equal(f->err, "shoal: put file: no space?left\n");
}

TEST(put_does_not_believe_in_success_before_the_end, set_up, tear_down) {
    struct fixture *f = *state;
    write_file(f->file, 20 * CLIENT_DATA_MAX);
    START(f, &command_put, f->file);
    accept_command(f);
    receive(f, CLIENT_PUT);
    response_result(f, 0, "");
    assert_int_equal(finish(f), CLI_FAILED);
}

TEST(put_fails_when_the_node_dies, set_up, tear_down) {
    struct fixture *f = *state;
    write_file(f->file, 10);
    START(f, &command_put, f->file);
    accept_command(f);
    receive(f, CLIENT_PUT);
    receive(f, CLIENT_DATA);
    receive(f, CLIENT_END);
    close(f->fd);
    f->fd = -1;
    assert_int_equal(finish(f), CLI_UNAVAILABLE);
    assert_string_equal(f->err, "shoal: put file: the node closed the connection; check its log\n");
}

/* --- get -------------------------------------------------------------------------------------------------------- */

TEST(get_writes_the_file, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_get, "docs/a.txt", f->file);
    accept_command(f);
    assert_text(receive(f, CLIENT_GET)->u.get.name, "docs/a.txt");
    respond_head_of(f, "0123456789");
    respond_data(f, "0123456789");
    respond_end(f);
    assert_int_equal(finish(f), CLI_DONE);
    char got[OUTPUT_MAX];
    child_read(f->dir, "file", got);
    assert_string_equal(got, "0123456789");
}

TEST(get_to_standard_output, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_get, "a", "-");
    accept_command(f);
    receive(f, CLIENT_GET);
    respond_head_of(f, "abc");
    respond_data(f, "abc");
    respond_end(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "abc");
}

TEST(get_of_nothing_is_not_found, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_get, "a", f->file);
    accept_command(f);
    receive(f, CLIENT_GET);
    response_result(f, ERR_NOT_FOUND, "get a: no such file: see shoal ls");
    assert_int_equal(finish(f), CLI_NOT_FOUND);
    assert_int_equal(access(f->file, F_OK), -1);
}

/* Only the two files of start() and the socket are left. */
static void assert_no_trace(struct fixture *f) {
    int count = 0;
    DIR *d = opendir(f->dir);
    assert_non_null(d);
    assert_int_equal(access(f->file, F_OK), -1);
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        count += strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0;
    }
    closedir(d);
    assert_int_equal(count, 3);
}

TEST(get_that_fails_midway_leaves_no_trace, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_get, "a", f->file);
    accept_command(f);
    receive(f, CLIENT_GET);
    respond_head(f, CHUNKED_SIZE);
    respond_data(f, "01234");
    response_result(f, ERR_UNAVAILABLE, "get a: chunk 1: no node answers");
    assert_int_equal(finish(f), CLI_UNAVAILABLE);
    assert_string_equal(f->err, "shoal: get a: chunk 1: no node answers\n");
    assert_no_trace(f);
}

TEST(get_believes_neither_too_little_nor_too_much, set_up, tear_down) {
    struct fixture *f = *state;
    for (int round = 0; round < 2; round++) {
        START(f, &command_get, "a", f->file);
        accept_command(f);
        receive(f, CLIENT_GET);
        respond_head(f, round == 0 ? CHUNKED_SIZE : 10);
        respond_data(f, round == 0 ? "01234" : "0123456789a");
        if (round == 0) {
            respond_end(f); /* with excess data, the command has already disconnected */
        }
        assert_int_equal(finish(f), CLI_FAILED);
        assert_no_trace(f);
        close(f->fd);
        f->fd = -1;
    }
}

TEST(get_believes_no_bytes_with_another_digest, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_get, "a", f->file);
    accept_command(f);
    for (int attempt = 0; attempt < 2; attempt++) { /* In the second, the node is to verify the file. */
        receive(f, CLIENT_GET);
        respond_head_of(f, "0123456789");
        respond_data(f, "0123456788");
    }
    assert_int_equal(finish(f), CLI_FAILED);
    assert_non_null(strstr(f->err, "shoal: get a: the received data is corrupt"));
    assert_no_trace(f);
}

static void interrupt_get(struct fixture *f, int signal) {
    START(f, &command_get, "a", f->file);
    accept_command(f);
    receive(f, CLIENT_GET);
    respond_head(f, CHUNKED_SIZE);
    respond_data(f, "01234");
    kill(f->child, signal);
    assert_int_equal(finish(f), -signal);
    assert_no_trace(f);
}

TEST(get_that_is_interrupted_leaves_no_trace_and_dies_of_the_signal, set_up, tear_down) {
    interrupt_get(*state, SIGINT);
}

TEST(get_that_is_quit_leaves_no_trace_either, set_up, tear_down) {
    interrupt_get(*state, SIGQUIT);
}

/* --- the others ------------------------------------------------------------------------------------------------- */

/* A later attempt could not verify the partial file. */
TEST(get_keeps_nothing_of_a_composed_file, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_get, "--resume", "a", f->file);
    accept_command(f);
    receive(f, CLIENT_STAT);
    respond(f,
            &(const struct client_message){.kind = CLIENT_STAT_REPLY, .u.stat_reply = {.size = 10, .composed = true}});
    receive(f, CLIENT_GET);
    respond(f, &(const struct client_message){.kind = CLIENT_HEAD, .u.head = {.size = 10, .composed = true}});
    const uint64_t get = f->request;
    receive(f, CLIENT_LAYOUT);
    response_result(f, ERR_NOT_FOUND, "");
    f->request = get;
    respond_data(f, "01234");
    response_result(f, ERR_UNAVAILABLE, "get a: chunk 1: no node answers");
    assert_int_equal(finish(f), CLI_UNAVAILABLE);
    assert_string_equal(f->err, "shoal: get a: chunk 1: no node answers\n");
    assert_no_trace(f);
}

static void respond_page(struct fixture *f, bool more, const char *const *names, uint32_t count) {
    struct client_entry entries[4] = {0};
    struct buf b;
    assert_true(count <= 4);
    for (uint32_t i = 0; i < count; i++) {
        entries[i] = (struct client_entry){.name = {.bytes = names[i], .size = strlen(names[i])}, .size = i + 1};
    }
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&(const struct client_message){.kind = CLIENT_ENTRIES_REPLY, .u.list.more = more}, entries,
                       count, &b);
    send_buf(f, &b);
}

TEST(ls_requests_every_page, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_ls, "--json", "docs/");
    accept_command(f);
    const struct client_message *m = receive(f, CLIENT_ENTRIES);
    assert_text(m->u.ls.prefix, "docs/");
    assert_text(m->u.ls.after, "");
    respond_page(f, true, (const char *const[]){"docs/a", "docs/b"}, 2);
    assert_text(receive(f, CLIENT_ENTRIES)->u.ls.after, "b");
    respond_page(f, false, (const char *const[]){"docs/c"}, 1);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "[{\"name\":\"docs/a\",\"size\":1,"));
    assert_non_null(strstr(f->out, "{\"name\":\"docs/c\""));
    assert_non_null(strstr(f->out, "}]\n"));
}

TEST(ls_does_not_loop, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_ls);
    accept_command(f);
    receive(f, CLIENT_ENTRIES);
    respond_page(f, true, (const char *const[]){"b"}, 1);
    receive(f, CLIENT_ENTRIES);
    respond_page(f, true, (const char *const[]){"a"}, 1);
    assert_int_equal(finish(f), CLI_FAILED);
    assert_string_equal(f->out, "b\n");
}

TEST(rm_goes_on_after_a_name_that_is_not_there, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_rm, "a", "b");
    accept_command(f);
    assert_text(receive(f, CLIENT_RM)->u.put.name, "a");
    response_result(f, ERR_NOT_FOUND, "rm a: no such file");
    assert_text(receive(f, CLIENT_RM)->u.put.name, "b");
    response_result(f, 0, "");
    assert_int_equal(finish(f), CLI_NOT_FOUND);
}

TEST(invite_prints_the_ticket_alone, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_invite, "--expires", "30m", "--uses", "2");
    accept_command(f);
    const struct client_message *m = receive(f, CLIENT_INVITE);
    assert_int_equal(m->u.invite.expires_ms, 1800000);
    assert_int_equal(m->u.invite.uses, 2);
    const struct client_message text = {.kind = CLIENT_TEXT, .u.text = {.bytes = "shoal2abc", .size = 9}};
    respond(f, &text);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "shoal2abc\n");
}

static void respond_metrics(struct fixture *f, const char *text, uint32_t next, uint64_t started_ms) {
    receive(f, CLIENT_METRICS);
    respond(f, &(const struct client_message){.kind = CLIENT_METRICS_PAGE,
                                              .u.metrics_page = {client_text_of(text), next, 1, started_ms}});
}

TEST(metrics_joins_only_the_pages_of_one_process, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_metrics);
    accept_command(f);
    respond_metrics(f, "a 7\n", 2, 100);
    respond_metrics(f, "b 0\n", 0, 200);
    respond_metrics(f, "a 1\n", 2, 200);
    respond_metrics(f, "b 2\n", 0, 200);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "a 1\nb 2\n");
}

static void respond_peers(struct fixture *f) {
    const struct client_peer rows[] = {
        {.node = 2,
         .name = "attic",
         .way = CLIENT_CONNECTED,
         .heard = true,
         .tried = "b:1",
         .listed = "b:1",
         .known = {"b:1"},
         .path = CLIENT_PATH_RELAYED,
         .relay = 4},
        {.node = 3, .silent_ms = 7000, .tried = "c:2", .listed = "c:1", .said = "c:2", .known = {"c:2", "c:1"}}};
    struct buf b;
    accept_command(f);
    for (uint32_t i = 0; i < 2; i++) {
        const struct client_message m = {.kind = CLIENT_PEER_PATHS_REPLY, .u.list.more = i == 0};
        assert_int_equal(receive(f, CLIENT_PEER_PATHS)->u.peers.after, 2 * i);
        buf_init(&b, FRAME_MAX);
        client_encode_rows(&m, &rows[i], 1, &b);
        send_buf(f, &b);
    }
}

TEST(peers_shows_what_was_tried_page_after_page, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_peers);
    respond_peers(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "    2  attic         yes          connected  b:1; relayed through node 4\n"));
    assert_non_null(
        strstr(f->out, "    3  -             7 s ago      nobody     c:2; also c:1; the member table lists c:1\n"));
    START(f, &command_peers, "--json");
    respond_peers(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "\"known\":[\"b:1\"],\"path\":\"relayed\",\"relay\":4}"));
    assert_non_null(strstr(
        f->out, "{\"node\":3,\"name\":\"\",\"heard\":false,\"silent_ms\":7000,\"way\":\"nobody\",\"tried\":\"c:2\","
                "\"listed\":\"c:1\",\"said\":\"c:2\",\"known\":[\"c:2\",\"c:1\"],\"path\":null,\"relay\":null}]"));
}

static void respond_stat(struct fixture *f) {
    static const uint8_t attached[] = {0x82, 0x61, 'k', 0x61, 'v'}; /* an array of two texts */
    receive(f, CLIENT_STAT);
    const struct client_message m = {
        .kind = CLIENT_STAT_REPLY,
        .u.stat_reply = {
            .name = {.bytes = "docs/a", .size = 6},
            .size = 5,
            .digest = {0xd1, 0x9e},
            .attributes = {.mode = 0100640, .changed_ns = 1000000000, .user = attached, .user_size = sizeof(attached)},
            .chunks = 2,
            .arc = 7,
            .leader = 3,
            .replica_count = 2,
            .replicas = {1, 3},
            .chunk_replicas_min = 2}};
    respond(f, &m);
}

TEST(stat_prints_the_assigned_nodes, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_stat, "docs/a");
    accept_command(f);
    respond_stat(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "digest    d19e0000"));
    assert_non_null(strstr(f->out, "source    a file of mode 0640, changed 1970-01-01T00:00:01Z\nmeta      k=v\n"));
    assert_non_null(strstr(f->out, "chunks    2, each with a copy or a shard on 2 nodes or more\n"));
    assert_non_null(strstr(f->out, "kept by   nodes 1, 3; led by node 3\n"));
}

TEST(stat_prints_json, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_stat, "--json", "docs/a");
    accept_command(f);
    respond_stat(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(
        f->out,
        "{\"name\":\"docs/a\",\"size\":5,\"modified\":\"1970-01-01T00:00:00Z\","
        "\"version\":\"00000000000000000000000000000000\","
        "\"digest\":\"d19e000000000000000000000000000000000000000000000000000000000000\","
        "\"composed\":false,\"chunks\":2,\"inline\":false,\"arc\":7,\"leader\":3,\"replicas\":[1,3],\"chunk_replicas_"
        "min\":2,\"type\":\"file\",\"mode\":\"0640\",\"changed\":\"1970-01-01T00:00:01Z\",\"meta\":{\"k\":\"v\"}}\n");
}

static void respond_without_s3(struct fixture *f) {
    receive(f, CLIENT_KEYS);
    response_result(f, ERR_NOT_FOUND, "");
}

TEST(status_prints_json, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_status, "--json");
    accept_command(f);
    receive(f, CLIENT_STATUS);
    struct client_message m = {
        .kind = CLIENT_STATUS_REPLY,
        .u.status_reply = {.self = 1, .epoch = 9, .replicas = 3, .arcs_total = 8, .arcs_healthy = 7, .arcs_under = 1}};
    m.u.status_reply.damage[CORRUPTION_CHUNK] = (struct corruption_tally){.found = 3, .mended = 2};
    const struct client_member member = {.node = 1,
                                         .addr = "127.0.0.1:7440",
                                         .zone = "z",
                                         .state = MEMBER_UP,
                                         .alive = true,
                                         .disk = DISK_FULL,
                                         .leaders = 8,
                                         .replicas = 5,
                                         .clock_ms = -86400000,
                                         .clock_off = true,
                                         .damage = {4, 1},
                                         .scrub = {.ended_ms = 1000, .rows = 12, .chunks = 3, .permille = 425}};
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&m, &member, 1, &b);
    send_buf(f, &b);
    respond_details(f);
    respond_without_s3(f);
    assert_int_equal(finish(f), CLI_DEGRADED);
    assert_non_null(strstr(f->out, "{\"verdict\":{\"state\":\"degraded\",\"reasons\":[{\"name\":\"full\",\"state\":"
                                   "\"degraded\",\"what\":\"node 1 has a full disk\",\"remedy\":\"raise any"));
    assert_non_null(strstr(f->out, "\"arcs\":{\"total\":8,\"healthy\":7,\"under_replicated\":1,\"leaderless\":0}"));
    assert_non_null(strstr(f->out, "\"addr\":\"127.0.0.1:7440\",\"zone\":\"z\",\"state\":\"up\",\"alive\":true,"));
    assert_non_null(strstr(f->out, "\"capacity\":0,\"leaders\":8,\"replicas\":5,\"clock_off\":true,"));
    assert_non_null(strstr(
        f->out,
        "\"used\":0,\"disk\":\"full\",\"clock_ms\":-86400000,\"damage\":{\"found\":4,\"mended\":1},\"silent_ms\":null,"
        "\"out_ms\":null,\"maintenance_ms\":null,\"scrub\":{\"running\":true,"
        "\"done\":0.425,\"rows\":12,\"chunks\":3,\"damaged\":0,\"last\":\"1970-01-01T00:00:01Z\"},\"host\":null,"
        "\"role\":\"steady\",\"usable\":null,\"metadata_size\":null,\"metadata_free\":null}"));
    assert_non_null(strstr(f->out, "\"clocks_differ_ms\":0,"));
    assert_non_null(
        strstr(f->out, ",\"damage\":{\"state\":{\"found\":0,\"mended\":0},\"chunks\":{\"found\":3,\"mended\":2},"));
}

TEST(status_reports_corruption, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_status);
    accept_command(f);
    receive(f, CLIENT_STATUS);
    struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 1}};
    m.u.status_reply.damage[CORRUPTION_STATE] = (struct corruption_tally){.found = 2, .mended = 1};
    m.u.status_reply.damage[CORRUPTION_JOURNAL] = (struct corruption_tally){.found = 3};
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&m, NULL, 0, &b);
    send_buf(f, &b);
    respond_details(f);
    respond_without_s3(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "\ndamage    state: 2 found, 1 repaired or deleted; journal: 3 found, 0 repaired or "
                                   "deleted (on this node, since its start)\n"));
}

TEST(status_names_the_clock_that_is_off, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_status);
    accept_command(f);
    receive(f, CLIENT_STATUS);
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY,
                                     .u.status_reply = {.self = 1, .clocks_differ_ms = 7200000}};
    const struct client_member members[2] = {
        {.node = 1, .state = MEMBER_UP, .alive = true, .clock_ms = 400ll * 86400000, .clock_off = true},
        {.node = 2, .state = MEMBER_UP, .alive = true, .clock_ms = 29000}};
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&m, members, 2, &b);
    send_buf(f, &b);
    respond_details(f);
    respond_without_s3(f);
    assert_int_equal(finish(f), CLI_DEGRADED);
    assert_non_null(strstr(f->out, "degraded: node 1 has a wrong clock\n    set the time there"));
    assert_non_null(strstr(f->out, "its clock is 400 days ahead of the majority's"));
    assert_null(strstr(f->out, "its clock is 29 s"));
    assert_non_null(strstr(f->out, "the clocks of the nodes differ by 2 h, and no majority agrees"));
}

TEST(scrub_requests_a_pass_and_prints_its_progress, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_scrub, "--now", "--rate", "10MiB");
    accept_command(f);
    const struct client_message *requested = receive(f, CLIENT_SCRUB);
    assert_true(requested->u.scrub.now);
    assert_int_equal(requested->u.scrub.rate_bytes, 10 << 20);
    response_result(f, 0, "");
    receive(f, CLIENT_STATUS);
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 2}};
    const struct client_member members[2] = {
        {.node = 1, .state = MEMBER_UP},
        {.node = 2, .state = MEMBER_UP, .alive = true, .scrub = {.rows = 12, .chunks = 3, .found = 1, .permille = 7}}};
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&m, members, 2, &b);
    send_buf(f, &b);
    assert_int_equal(finish(f), CLI_DONE);
    assert_string_equal(f->out, "node 2: 0.7 % done: 12 rows and 3 chunks so far, 1 corrupt; last completed: never\n");
}

static void respond_status_of_a_dead_node(struct fixture *f) {
    receive(f, CLIENT_STATUS);
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 1}};
    const struct client_member member = {.node = 2,
                                         .addr = "127.0.0.1:7440",
                                         .state = MEMBER_UP,
                                         .capacity = 2048,
                                         .silent_ms = 42000,
                                         .out_ms = 558000};
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    client_encode_rows(&m, &member, 1, &b);
    send_buf(f, &b);
}

TEST(status_omits_the_usage_of_a_dead_node, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_status);
    accept_command(f);
    respond_status_of_a_dead_node(f);
    respond_details(f);
    respond_without_s3(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(f->out, "  dead            - of 2.0 KiB "));
    assert_non_null(strstr(f->out, "\ndamage    none found (on this node, since its start)\n"));
}

TEST(status_json_omits_the_usage_of_a_dead_node, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_status, "--json");
    accept_command(f);
    respond_status_of_a_dead_node(f);
    respond_details(f);
    respond_without_s3(f);
    assert_int_equal(finish(f), CLI_DONE);
    assert_non_null(strstr(
        f->out, "\"alive\":false,\"capacity\":2048,\"leaders\":0,\"replicas\":0,\"clock_off\":false,\"used\":null,"
                "\"disk\":null,\"clock_ms\":null,\"damage\":null,\"silent_ms\":42000,\"out_ms\":558000,"));
}

TEST(status_all_shows_members_that_are_gone, set_up, tear_down) {
    struct fixture *f = *state;
    const struct client_message m = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {.self = 1}};
    const struct client_member members[2] = {{.node = 1, .state = MEMBER_UP, .alive = true},
                                             {.node = 2, .addr = "127.0.0.2:7440", .state = MEMBER_GONE}};
    for (int all = 0; all < 2; all++) {
        struct buf b;
        buf_init(&b, PREFIX_SIZE + FRAME_MAX);
        START(f, &command_status, all ? "--all" : "--json");
        accept_command(f);
        receive(f, CLIENT_STATUS);
        client_encode_rows(&m, members, 2, &b);
        send_buf(f, &b);
        respond_details(f);
        respond_without_s3(f);
        assert_int_equal(finish(f), CLI_DONE);
        assert_int_equal(strstr(f->out, "127.0.0.2:7440") != NULL, all);
        close(f->fd);
    }
    f->fd = -1;
}

static void respond_arcs(struct fixture *f, uint32_t leaderless, uint64_t idle_ms) {
    struct buf b;
    buf_init(&b, PREFIX_SIZE + FRAME_MAX);
    receive(f, CLIENT_STATUS);
    const struct client_message m = {
        .kind = CLIENT_STATUS_REPLY,
        .u.status_reply = {.self = 1, .arcs_total = 8, .arcs_leaderless = leaderless, .leaderless_ms = idle_ms}};
    const struct client_member members[2] = {{.node = 1, .state = MEMBER_UP, .alive = true, .used = idle_ms},
                                             {.node = 2, .state = MEMBER_UP, .silent_ms = idle_ms}};
    client_encode_rows(&m, members, 2, &b);
    send_buf(f, &b);
    respond_details(f);
    if (leaderless == 0) {
        respond_without_s3(f);
    }
}

/* When the output is a file, only a changed status is printed again. An interrupt is the normal way to end. */
TEST(status_is_watched_until_interrupted, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_status, "--watch");
    accept_command(f);
    respond_arcs(f, 8, 42000);
    respond_arcs(f, 8, 44000);
    respond_arcs(f, 0, 46000);
    receive(f, CLIENT_STATUS); /* so the previous response has been printed */
    assert_int_equal(kill(f->child, SIGINT), 0);
    assert_int_equal(finish(f), CLI_DONE);
    const char *first = strstr(f->out, "unavailable: all 8 arcs have had no leader for 42 s, because node 2 ");
    assert_ptr_equal(first, f->out);
    assert_null(strstr(f->out, "for 44 s"));
    assert_non_null(strstr(f->out, "\n\nok\n"));
    assert_string_equal(f->err, "");
}

/* --- names ------------------------------------------------------------------------------------------------------ */

TEST(an_invalid_name_is_refused_with_the_rule, set_up, tear_down) {
    struct fixture *f = *state;
    static const char *const names[][2] = {
        {"Bucket/key", "no capitals"}, {"b_c/key", "only a-z"},   {".b/key", "begins with"}, {"/key", "no bucket"},
        {"a\tb", "control"},           {"B/\xff", "no capitals"}, {"b/\xff", "UTF-8"},
    };
    close(f->listener); /* a name with a control character is looked up, and the test sends no response */
    f->listener = -1;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        START(f, &command_compose, names[i][0], "b/part");
        assert_int_equal(finish(f), CLI_USAGE);
        assert_non_null(strstr(f->err, "cannot be a name"));
        assert_non_null(strstr(f->err, names[i][1]));
    }
}

TEST(a_bucket_in_place_of_a_file_is_refused_with_the_remedy, set_up, tear_down) {
    struct fixture *f = *state;
    START(f, &command_rm, "b/", "b/part");
    assert_int_equal(finish(f), CLI_USAGE);
    assert_non_null(strstr(f->err, "'b/' is a bucket: give -r"));
}

TEST(a_node_that_does_not_run_is_to_be_started, set_up, tear_down) {
    struct fixture *f = *state;
    char expected[OUTPUT_MAX], path[128];
    close(f->listener);
    f->listener = -1;
    snprintf(path, sizeof(path), "%s/identity", f->dir);
    int fd = open(path, O_WRONLY | O_CREAT, 0600);
    assert_true(fd >= 0);
    close(fd);
    START(f, &command_ls);
    assert_int_equal(finish(f), CLI_UNAVAILABLE);
    snprintf(expected, sizeof(expected),
             "shoal: no node is running in %s: start it with 'shoal node -d %s' and its previous options\n", f->dir,
             f->dir);
    assert_string_equal(f->err, expected);
}

/* The rest of the message depends on which nodes run on this machine. */
TEST(where_no_node_is_none_is_to_be_started, set_up, tear_down) {
    struct fixture *f = *state;
    char expected[OUTPUT_MAX];
    close(f->listener);
    f->listener = -1;
    START(f, &command_ls);
    assert_int_equal(finish(f), CLI_UNAVAILABLE);
    snprintf(expected, sizeof(expected), "shoal: no node is running in %s, which is not a data directory", f->dir);
    assert_int_equal(strncmp(f->err, expected, strlen(expected)), 0);
    assert_null(strstr(f->err, "start it"));
}

TEST(rubbish_from_the_node_is_reported, set_up, tear_down) {
    struct fixture *f = *state;
    static const char rubbish[] = "\xff\xff\xff\xff rubbish";
    START(f, &command_status);
    accept_command(f);
    assert_int_equal(send(f->fd, rubbish, sizeof(rubbish), 0), sizeof(rubbish));
    assert_int_equal(finish(f), CLI_FAILED);
    assert_non_null(strstr(f->err, "same version"));
}

TEST(wrong_usage_is_reported_before_any_request, set_up, tear_down) {
    struct fixture *f = *state;
    static const struct {
        const struct cli_command *command;
        const char *args[4];
    } cases[] = {
        {&command_put, {NULL}},
        {&command_put, {"-"}},
        {&command_put, {"/etc/hostname", "a", "b"}},
        {&command_put, {"/etc/hostname", "--if-absent", "--if-absent"}},
        {&command_put, {"/etc/hostname", "--if-version", "1"}},
        {&command_put, {"/etc/hostname", "/leading"}},
        {&command_get, {NULL}},
        {&command_get, {"--nonsense", "a"}},
        {&command_rm, {"a", ""}},
        {&command_ls, {"-x"}},
        {&command_stat, {NULL}},
        {&command_status, {"a"}},
        {&command_invite, {"--expires", "soon"}},
        {&command_invite, {"--uses"}},
        {&command_drain, {"0"}},
        {&command_drain, {"1", "2"}},
        {&command_remove, {NULL}},
        {&command_remove, {"a=b"}},
        {&command_remove, {"--force"}},
        {&command_ok_to_stop, {NULL}},
        {&command_ok_to_stop, {"a b"}},
        {&command_set, {"3"}},
        {&command_maintain, {"3"}},
        {&command_maintain, {"3", "--for", "25h"}},
        {&command_maintain, {"3", "--for", "1h", "--end"}},
        {&command_set, {"3", "name=17"}},
        {&command_set, {"3", "colour=red"}},
        {&command_node, {"--name", "17"}},
        {&command_node, {"--out-after", "10"}},
        {&command_node, {"--log", "xml"}},
        {&command_node, {"--listen", "nowhere"}},
        {&command_node, {"--advertise", "0.0.0.0:1"}},
        {&command_node, {"--join", "ticket"}},
        {&command_node, {"--replicas", "8"}},
        {&command_node, {"--arcs", "1000"}},
        {&command_init, {"--replicas", "0"}},
        {&command_init, {"--arcs", "1000"}},
        {&command_init, {"here"}},
        {&command_node, {"--capacity", "much"}},
        {&command_node, {"--zone", "a b"}},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        start(f, cases[i].command, cases[i].args);
        assert_int_equal(finish(f), CLI_USAGE);
        assert_int_equal(strncmp(f->err, "shoal: ", 7), 0);
        assert_ptr_equal(strchr(f->err, '\n'), f->err + strlen(f->err) - 1);
    }
}

TEST(help_is_printed_for_every_command, set_up, tear_down) {
    struct fixture *f = *state;
    static const struct cli_command *const commands[] = {
        &command_init,  &command_node,    &command_invite, &command_put,        &command_get,   &command_ls,
        &command_rm,    &command_stat,    &command_status, &command_bench,      &command_drain, &command_remove,
        &command_scrub, &command_metrics, &command_peers,  &command_ok_to_stop, &command_set,   &command_maintain};
    for (size_t i = 0; i < COUNT_OF(commands); i++) {
        START(f, commands[i], "--help");
        assert_int_equal(finish(f), CLI_DONE);
        assert_non_null(strstr(f->out, commands[i]->summary));
        assert_string_equal(f->err, "");
    }
}
