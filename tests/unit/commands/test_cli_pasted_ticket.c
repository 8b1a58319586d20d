/* Tickets as they arrive from terminals, editors and mail programs. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/text/pasted_ticket.h"
#include "crypto/count_of.h"
#include "tests/unit/test.h"

#define TEXT_MAX 8192

struct sample {
    struct ticket ticket;
    char text[TICKET_TEXT_MAX];
    size_t size;
};

static struct sample sample_with(uint32_t host_count) {
    struct sample s = {.ticket = {.expires_ms = 1800000000000, .host_count = host_count}};
    memset(s.ticket.swarm, 0xfb, sizeof(s.ticket.swarm)); /* encodes to '-' and '_' */
    memset(s.ticket.secret, 0xd4, sizeof(s.ticket.secret));
    for (uint32_t i = 0; i < host_count; i++) {
        memset(s.ticket.hosts[i].id, 0xb2 + (int)i, sizeof(s.ticket.hosts[i].id));
        (void)snprintf(s.ticket.hosts[i].addr, TICKET_ADDR_SIZE, "192.0.2.%u:7440", 1 + 40 * i);
    }
    assert_int_equal(ticket_encode(&s.ticket, s.text, sizeof(s.text)), 0);
    s.size = strlen(s.text);
    return s;
}

static enum pasted_ticket_result read_piped(const char *bytes, size_t size, struct ticket *out) {
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    assert_int_equal(write(fds[1], bytes, size), size);
    assert_int_equal(close(fds[1]), 0);
    enum pasted_ticket_result result = pasted_ticket_read(fds[0], out);
    assert_int_equal(close(fds[0]), 0);
    return result;
}

/* Checks the text as an argument and as a stream. */
static void expect(const char *text, enum pasted_ticket_result result, const struct sample *s) {
    struct ticket parsed = {0}, piped = {0}, untouched = {0};
    assert_int_equal(pasted_ticket_parse(text, &parsed), result);
    assert_int_equal(read_piped(text, strlen(text), &piped), result);
    assert_memory_equal(&parsed, result == PASTED_TICKET_OK ? &s->ticket : &untouched, sizeof(parsed));
    assert_memory_equal(&piped, &parsed, sizeof(parsed));
    assert_int_equal(pasted_ticket_problem(result) == NULL, result == PASTED_TICKET_OK);
}

TEST(text_around_a_ticket_is_ignored) {
    static const char *const around[][2] = {
        {"", ""},
        {"", "\r\n"},
        {"\n\r\n \t", " \n\n"},
        {"\xef\xbb\xbf", "\r\n"},
        {"\"", "\""},
        {"'", "'\n"},
        {"`", "`"},
        {"\xe2\x80\x9c", "\xe2\x80\x9d"},
        {"<", ">."},
        {"```text\n", "\n```\n"},
        {"TICKET=", "\n"},
        {"", "=="},
        {"{\"ticket\": \"", "\\n\"}"},
        {"\x1b[200~", "\x1b[201~"},
        {"# for node beta\n", "\n# expires at noon\n"},
        {"Hello,\n\nrun shoal node --join ", " today.\n\nRegards\n"},
        {"root@shoal1:~# shoal invite\n", "\nroot@shoal1:~# "},
        {"root@shoal2:~# shoal invite\n", "\nroot@shoal2:~# "},
    };
    for (uint32_t hosts = 1; hosts <= TICKET_HOSTS_MAX; hosts++) {
        struct sample s = sample_with(hosts);
        for (size_t i = 0; i < COUNT_OF(around); i++) {
            char text[TEXT_MAX];
            (void)snprintf(text, sizeof(text), "%s%s%s", around[i][0], s.text, around[i][1]);
            expect(text, PASTED_TICKET_OK, &s);
        }
    }
}

TEST(a_wrapped_ticket_is_joined) {
    static const char *const breaks[] = {"\n",   "\r\n",  "\r",    " ",        "\n\n",        "\n    ",
                                         "\n> ", " \\\n", "=\r\n", "\xc2\xad", "\xe2\x80\x8b"};
    struct sample s = sample_with(3);
    for (size_t i = 0; i < COUNT_OF(breaks); i++) {
        for (int width = 4; width <= 80; width += 19) {
            char text[TEXT_MAX];
            size_t size = 0;
            for (size_t at = 0; at < s.size; at += (size_t)width) {
                size += (size_t)snprintf(text + size, sizeof(text) - size, "%.*s%s", width, s.text + at, breaks[i]);
            }
            expect(text, PASTED_TICKET_OK, &s);
        }
    }
}

TEST(a_capital_first_letter_is_accepted) {
    struct sample s = sample_with(1);
    s.text[0] = 'S';
    expect(s.text, PASTED_TICKET_OK, &s);
}

TEST(utf16_is_accepted_in_both_byte_orders) {
    struct sample s = sample_with(2);
    for (size_t low = 0; low < 2; low++) {
        char bytes[TEXT_MAX] = {0};
        struct ticket out;
        bytes[low] = '\xff';
        bytes[1 - low] = '\xfe';
        for (size_t i = 0; i < s.size; i++) {
            bytes[2 + 2 * i + low] = s.text[i];
        }
        assert_int_equal(read_piped(bytes, 2 + 2 * s.size, &out), PASTED_TICKET_OK);
        assert_memory_equal(&out, &s.ticket, sizeof(out));
    }
}

TEST(every_prefix_is_reported_as_cut_short) {
    for (uint32_t hosts = 1; hosts <= TICKET_HOSTS_MAX; hosts++) {
        struct sample s = sample_with(hosts);
        while (s.size > strlen("shoal2")) {
            s.text[--s.size] = '\0';
            expect(s.text, PASTED_TICKET_CUT_SHORT, &s);
        }
    }
}

/* A wrong host count or address length can look like a ticket that ends early. */
TEST(a_changed_character_is_reported_as_mistyped) {
    struct sample s = sample_with(2);
    size_t cut_short = 0;
    for (size_t i = strlen("shoal2"); i < s.size; i++) {
        struct ticket out;
        char right = s.text[i];
        s.text[i] = right == 'x' ? 'y' : 'x';
        enum pasted_ticket_result result = pasted_ticket_parse(s.text, &out);
        assert_true(result == PASTED_TICKET_MISTYPED || result == PASTED_TICKET_CUT_SHORT);
        cut_short += result == PASTED_TICKET_CUT_SHORT;
        s.text[i] = right;
    }
    assert_in_range(cut_short, 0, 3);
    memmove(s.text + 40, s.text + 41, s.size - 40);
    expect(s.text, PASTED_TICKET_MISTYPED, &s);
}

TEST(other_input_is_named) {
    struct sample s = sample_with(1);
    char long_text[PASTED_TICKET_INPUT_MAX + 2] = {0};
    memset(long_text, 'a', sizeof(long_text) - 1);
    expect(long_text, PASTED_TICKET_TOO_LONG, &s);
    expect("", PASTED_TICKET_EMPTY, &s);
    expect("\xef\xbb\xbf\r\n", PASTED_TICKET_EMPTY, &s);
    expect("ticket.txt", PASTED_TICKET_ABSENT, &s);
    expect("shoal 0.2.0\n", PASTED_TICKET_ABSENT, &s);
    expect(s.text + 1, PASTED_TICKET_ABSENT, &s);
    s.text[strlen("shoal")] = '4';
    expect(s.text, PASTED_TICKET_OTHER_VERSION, &s);
    int directory = open("/", O_RDONLY | O_CLOEXEC);
    assert_int_equal(pasted_ticket_read(directory, &s.ticket), PASTED_TICKET_UNREADABLE);
    assert_int_equal(close(directory), 0);
}

TEST(the_rest_of_an_open_stream_is_left) {
    struct sample s = sample_with(1);
    char rest[8] = "";
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    assert_true(dprintf(fds[1], "%.60s\n%s\nrest", s.text, s.text + 60) > 0);
    assert_int_equal(pasted_ticket_read(fds[0], &s.ticket), PASTED_TICKET_OK);
    assert_int_equal(close(fds[1]), 0);
    assert_int_equal(read(fds[0], rest, sizeof(rest) - 1), 4);
    assert_string_equal(rest, "rest");
    assert_int_equal(close(fds[0]), 0);
}

TEST(an_empty_line_ends_the_input_at_a_terminal) {
    struct sample s = sample_with(1);
    int keyboard = posix_openpt(O_RDWR | O_NOCTTY);
    assert_true(keyboard >= 0 && grantpt(keyboard) == 0 && unlockpt(keyboard) == 0);
    int terminal = open(ptsname(keyboard), O_RDONLY | O_NOCTTY | O_CLOEXEC);
    assert_true(dprintf(keyboard, "\n%.60s\n\n", s.text) > 0);
    assert_int_equal(pasted_ticket_read(terminal, &s.ticket), PASTED_TICKET_CUT_SHORT);
    assert_int_equal(close(terminal), 0);
    assert_int_equal(close(keyboard), 0);
}
