/* Finds a ticket in text that went through a terminal, an editor, a chat or a mail program.
 *
 * Every byte outside the ticket's alphabet is dropped. That removes line breaks, quotes, the "> " of a reply, byte
 * order marks and the zero bytes of UTF-16. A ticket encodes its own length, so text before and after it does no harm,
 * and its checksum rejects whatever was cleaned wrongly. The functions leave no copy of the secret in memory. */
#ifndef SHOAL_PASTED_TICKET_H
#define SHOAL_PASTED_TICKET_H

#include "crypto/ticket.h"

#define PASTED_TICKET_INPUT_MAX 16384 /* bytes that are searched */

enum pasted_ticket_result {
    PASTED_TICKET_OK,
    PASTED_TICKET_EMPTY,
    PASTED_TICKET_ABSENT, /* there is text, but no ticket */
    PASTED_TICKET_OTHER_VERSION,
    PASTED_TICKET_CUT_SHORT,
    PASTED_TICKET_MISTYPED,
    PASTED_TICKET_TOO_LONG,
    PASTED_TICKET_UNREADABLE,
};

/* Decodes the first valid ticket in `text`. `out` is untouched on failure. */
enum pasted_ticket_result pasted_ticket_parse(const char *text, struct ticket *out);
/* The same for a file, pipe or terminal. Reads no further than the line in which the ticket ends, so the writer need
 * not close the stream. */
enum pasted_ticket_result pasted_ticket_read(int fd, struct ticket *out);
/* Returns whether `text` may hold a ticket's secret, even in an invalid ticket, and so must not be printed. */
bool pasted_ticket_is_secret(const char *text);
/* Returns the cause and the remedy for an error message, or NULL for PASTED_TICKET_OK. */
const char *pasted_ticket_problem(enum pasted_ticket_result result);

#endif
