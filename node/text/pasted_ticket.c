/* Finds a ticket in pasted text, which may have line breaks, quotes or a shell prompt around it. */
#include "node/text/pasted_ticket.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

#define NAME "shoal"
#define NAME_SIZE (sizeof(NAME) - 1)
/* Shorter text such as "shoal1" is more likely a name, and ends before a ticket's secret. */
#define LIKELY_SIZE_MIN 64

/* The input without the bytes that no ticket contains. */
struct cleaned_input {
    char text[PASTED_TICKET_INPUT_MAX];
    size_t size;
};

static void cleaned_add(struct cleaned_input *input, char byte) {
    CHECK(input->size < sizeof(input->text));
    if ((isascii(byte) && isalnum((unsigned char)byte)) || byte == '-' || byte == '_') {
        input->text[input->size++] = byte;
    }
}

/* `text` starts with NAME and a digit, and may continue past the end of the ticket. */
static enum pasted_ticket_result decode_at(const char *text, size_t size, struct ticket *out) {
    if (ticket_decode(text, NAME_SIZE + 1, out) == ERR_VERSION) {
        return size >= LIKELY_SIZE_MIN ? PASTED_TICKET_OTHER_VERSION : PASTED_TICKET_ABSENT;
    }
    size_t needed = ticket_measure(text, size);
    if (needed > size) {
        return PASTED_TICKET_CUT_SHORT;
    }
    return ticket_decode(text, needed, out) == 0 ? PASTED_TICKET_OK : PASTED_TICKET_MISTYPED;
}

/* A shell prompt such as "root@shoal2" also starts like a ticket, so every match is tried. If none is valid, the last
 * one of this version gives the result. */
static enum pasted_ticket_result cleaned_search(struct cleaned_input *input, struct ticket *out) {
    enum pasted_ticket_result result = input->size == 0 ? PASTED_TICKET_EMPTY : PASTED_TICKET_ABSENT;
    for (size_t at = 0; at + NAME_SIZE < input->size && result != PASTED_TICKET_OK; at++) {
        char *text = input->text + at;
        if (strncasecmp(text, NAME, NAME_SIZE) != 0 || !isdigit((unsigned char)text[NAME_SIZE])) {
            continue;
        }
        char first = text[0];
        text[0] = NAME[0]; /* editors capitalise the start of a line */
        enum pasted_ticket_result found = decode_at(text, input->size - at, out);
        text[0] = first;
        bool is_this_version = found != PASTED_TICKET_ABSENT && found != PASTED_TICKET_OTHER_VERSION;
        if (is_this_version || result == PASTED_TICKET_ABSENT) {
            result = found;
        }
    }
    return result;
}

enum pasted_ticket_result pasted_ticket_parse(const char *text, struct ticket *out) {
    CHECK(text && out);
    if (strlen(text) > PASTED_TICKET_INPUT_MAX) {
        return PASTED_TICKET_TOO_LONG;
    }
    struct cleaned_input input = {0};
    for (; *text != '\0'; text++) {
        cleaned_add(&input, *text);
    }
    enum pasted_ticket_result result = cleaned_search(&input, out);
    explicit_bzero(&input, sizeof(input));
    return result;
}

bool pasted_ticket_is_secret(const char *text) {
    struct ticket ticket;
    enum pasted_ticket_result result = pasted_ticket_parse(text, &ticket);
    ticket_release(&ticket);
    return result != PASTED_TICKET_EMPTY && result != PASTED_TICKET_ABSENT && strlen(text) >= LIKELY_SIZE_MIN;
}

/* A terminal sends no end of file after a paste, so there an empty line ends the input. */
static enum pasted_ticket_result read_lines(int fd, struct cleaned_input *input, struct ticket *out) {
    bool is_terminal = isatty(fd);
    size_t line_start = 0;
    for (size_t count = 0; count < PASTED_TICKET_INPUT_MAX; count++) {
        char byte;
        ssize_t size;
        do {
            size = read(fd, &byte, 1);
        } while (size < 0 && errno == EINTR);
        if (size < 0) {
            return PASTED_TICKET_UNREADABLE;
        }
        if (size == 0) {
            return cleaned_search(input, out);
        }

        cleaned_add(input, byte);
        if (byte != '\n') {
            continue;
        }
        enum pasted_ticket_result result = cleaned_search(input, out);
        bool is_ended = is_terminal && input->size > 0 && input->size == line_start;
        if (result == PASTED_TICKET_OK || result == PASTED_TICKET_MISTYPED || is_ended) {
            return result;
        }
        line_start = input->size;
    }
    return PASTED_TICKET_TOO_LONG;
}

enum pasted_ticket_result pasted_ticket_read(int fd, struct ticket *out) {
    CHECK(fd >= 0 && out);
    struct cleaned_input input = {0};
    enum pasted_ticket_result result = read_lines(fd, &input, out);
    explicit_bzero(&input, sizeof(input));
    return result;
}

const char *pasted_ticket_problem(enum pasted_ticket_result result) {
    _Static_assert(PASTED_TICKET_INPUT_MAX == 16 * 1024, "an error names the limit");
    static const char *const problems[] = {
        [PASTED_TICKET_OK] = NULL,
        [PASTED_TICKET_EMPTY] = "no ticket, the input is empty: give the output of 'shoal invite'",
        [PASTED_TICKET_ABSENT] = "no ticket found: a ticket starts with 'shoal2' and is printed by 'shoal invite'; "
                                 "--join takes the ticket itself, and --join-file a file that holds it",
        [PASTED_TICKET_OTHER_VERSION] =
            "the ticket is from an incompatible version of shoal: upgrade the older program",
        [PASTED_TICKET_CUT_SHORT] = "the ticket is cut short: copy the whole output of 'shoal invite', and put it in "
                                    "quotes if it spans several lines",
        [PASTED_TICKET_MISTYPED] = "the ticket is mistyped (a character is wrong, missing or extra): copy the output "
                                   "of 'shoal invite' again",
        [PASTED_TICKET_TOO_LONG] = "no ticket found within the limit of 16 KiB: give only the output of 'shoal invite'",
        [PASTED_TICKET_UNREADABLE] = "no ticket can be read: the input is not a readable file, pipe or terminal",
    };
    CHECK((size_t)result < COUNT_OF(problems));
    return problems[result];
}
