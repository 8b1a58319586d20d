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

#define WORD_MAX 4096

/* Percent-encodes every byte that could end the word or the line, or control a terminal. */
static void put_word(FILE *log, const char *text, size_t size) {
    fputc(' ', log);
    for (size_t i = 0; i < size && i < WORD_MAX; i++) {
        unsigned char byte = (unsigned char)text[i];
        if (byte > ' ' && byte < 0x7f) {
            putc(byte, log);
        } else {
            fprintf(log, "%%%02X", byte);
        }
    }
    if (size == 0) {
        fputc('-', log);
    }
}

void http_log_request(FILE *log, struct http_request *request, const struct http_handlers *handlers) {
    struct timespec now;
    struct tm t;
    char date[32];
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &t));
    flockfile(log);
    fprintf(log, "%s.%03ldZ %s", date, now.tv_nsec / 1000000, request->client_address);
    put_word(log, request->method, strlen(request->method));
    put_word(log, request->target, strcspn(request->target, "?"));
    uint64_t elapsed_us = (uv_hrtime() - request->started_ns) / 1000;
    fprintf(log, " %u %" PRIu64 " %" PRIu64 " %" PRIu64 ".%03" PRIu64, request->status, request->received_bytes,
            request->sent_bytes, elapsed_us / 1000, elapsed_us % 1000);
    if (handlers && handlers->write_log) {
        handlers->write_log(request, log);
    } else {
        fputs(" -", log);
    }
    fputc('\n', log);
    funlockfile(log);
}
