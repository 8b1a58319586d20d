/* The access log has one line for each request:
 *
 *     TIME CLIENT METHOD PATH STATUS RECEIVED SENT MILLISECONDS WORD...
 *
 * The application writes the last words. The query is left out, because it may hold a signature. The status is 0 if the
 * client left without a response. */
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "node/base/buf.h"

#define WORD_MAX 4096
#define LINE_BYTES_MAX ((size_t)8 << 20) /* The deletion of 1,000 keys can need 3.2 MB. */
#define TEXT_SIZE 128

static void put_text(struct buf *line, const char *text) {
    buf_append(line, text, strlen(text));
}

/* Percent-encodes every byte that could end the word or the line, or control a terminal. */
static void put_word(struct buf *line, const char *text, size_t size) {
    put_text(line, size == 0 ? " -" : " ");
    size_t start = 0, end = 0;
    for (; end < size && end < WORD_MAX; end++) {
        const unsigned char byte = (unsigned char)text[end];
        char escape[sizeof("%00")];
        if (byte <= ' ' || byte >= 0x7f) {
            (void)snprintf(escape, sizeof(escape), "%%%02X", byte);
            buf_append(line, text + start, end - start);
            put_text(line, escape);
            start = end + 1;
        }
    }
    buf_append(line, text + start, end - start);
}

void http_log_request(const struct http_options *options, struct http_request *request,
                      const struct http_handlers *handlers) {
    struct timespec now;
    struct tm t;
    struct buf line;
    char date[32], text[TEXT_SIZE];
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &t));
    buf_init(&line, LINE_BYTES_MAX);
    (void)snprintf(text, sizeof(text), "%s.%03ldZ %s", date, now.tv_nsec / 1000000, request->client_address);
    put_text(&line, text);
    put_word(&line, request->method, strlen(request->method));
    put_word(&line, request->target, strcspn(request->target, "?"));

    const uint64_t elapsed_us = (uv_hrtime() - request->started_ns) / 1000;
    (void)snprintf(text, sizeof(text), " %u %" PRIu64 " %" PRIu64 " %" PRIu64 ".%03" PRIu64, request->status,
                   request->received_bytes, request->sent_bytes, elapsed_us / 1000, elapsed_us % 1000);
    put_text(&line, text);
    if (handlers && handlers->write_log) {
        handlers->write_log(request, &line);
    } else {
        put_text(&line, " -");
    }
    put_text(&line, "\n");
    CHECK(!line.error);
    options->access_log((const char *)line.bytes, line.size);
    buf_release(&line);
}
