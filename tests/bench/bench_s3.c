/* A light load generator for an S3 server on the loopback address; versus uses it. Each client has one
 * connection, and a thread unless it gets small objects. Requests have Signature Version 4 and an unsigned payload. Any
 * status but 2xx ends the run, except in scatter, which counts it.
 *
 *     bench_s3 PORT create BUCKET
 *     bench_s3 PORT put BUCKET CLIENTS SECONDS COUNT SIZE    objects with distinct content, in 1,000 folders
 *     bench_s3 PORT get BUCKET CLIENTS SECONDS COUNT SIZE    the first COUNT of those, in rounds
 *     bench_s3 PORT scatter BUCKET CLIENTS SECONDS COUNT SIZE    new objects, whose names are random like digests
 *     bench_s3 PORT thin BUCKET CLIENTS COUNT                removes every fourth of the first COUNT
 *     bench_s3 PORT churn BUCKET CLIENTS COUNT TURNS         COUNT objects of mixed sizes, replaced TURNS times over
 *     bench_s3 PORT list BUCKET QUERY COUNT                  the query is in canonical form
 *     bench_s3 PORT upload BUCKET CLIENTS FILE               a multipart upload
 *     bench_s3 PORT download BUCKET CLIENTS FILE             that object in ranges, or whole for one client
 *     bench_s3 PORT ranges BUCKET CLIENTS COUNT SIZE FILE    random ranges of it
 *     bench_s3 PORT compare BUCKET FILE                      a download that must equal the file
 *
 * The keys are in $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY. With $BENCH_S3_TLS it uses TLS, and accepts any
 * certificate. It prints one line of JSON. */
#include <bsd/stdlib.h>
#include <err.h>
#include <fcntl.h>
#include <gnutls/gnutls.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "cli/gateways/s3/body/hash.h"
#include "cli/gateways/http/encoding.h"
#include "tests/bench/measure.h"

#define CLIENTS_MAX 256
#define FOLDERS 1000
#define PART_SIZE ((size_t)16 << 20)
#define PARTS_MAX 10000
#define SAMPLES_MAX 1000000
#define BUFFER_SIZE ((size_t)256 * 1024)
#define SMALL_SIZE_MAX 8192
#define STAMP_STEP 4096
#define MIXED_SIZE_MIN 40000 /* mixed sizes are spread over seven doublings, and average 1.09 MB */
#define MIXED_DOUBLINGS 7
#define DATE_LIFETIME_S 60
#define TLS_PRIORITIES "NORMAL:-CIPHER-ALL:+AES-128-GCM" /* the same for all servers */
#define LINE_SIZE 2048
#define ETAG_SIZE 80
#define SIGNED_HEADERS "host;x-amz-content-sha256;x-amz-date"

struct client;
struct load {
    unsigned port;
    const char *access_key, *secret_key, *bucket, *query;
    gnutls_certificate_credentials_t tls; /* or NULL */
    void (*step)(struct client *c, uint64_t index);
    uint64_t requests_max, objects, until_us;
    size_t size, range_size;
    uint8_t *content;
    atomic_uint_fast64_t next, done, failed;
    uint32_t latencies_us[SAMPLES_MAX];
    char etags[PARTS_MAX][ETAG_SIZE];
};

struct client {
    struct load *load;
    pthread_t thread;
    int fd;
    gnutls_session_t session; /* NULL without TLS */
    FILE *in;
    time_t dated;
    char date[17], scope[64];
    uint8_t signing_key[S3_SHA256_SIZE];
    uint64_t index, start_us; /* of the request in progress */
    bool was_sent;
    uint8_t *content;
    bool compares; /* the response with the file */
    char etag[ETAG_SIZE];
    size_t received;
    char body[BUFFER_SIZE + 1]; /* a longer response overwrites its start */
};

static uint64_t now_us(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* ---- HTTP ------------------------------------------------------------------------------------------------------- */

static void refresh_key(struct client *c) {
    char first[LINE_SIZE];
    struct tm t;
    if (time(NULL) < c->dated + DATE_LIFETIME_S) {
        return;
    }
    c->dated = time(NULL);
    strftime(c->date, sizeof(c->date), "%Y%m%dT%H%M%SZ", gmtime_r(&c->dated, &t));
    snprintf(c->scope, sizeof(c->scope), "%.8s/us-east-1/s3/aws4_request", c->date);
    snprintf(first, sizeof(first), "AWS4%s", c->load->secret_key);
    s3_hmac(S3_SHA256, first, strlen(first), c->date, 8, c->signing_key);
    for (const char *at = c->scope; (at = strchr(at, '/')) != NULL; at++) {
        s3_hmac(S3_SHA256, c->signing_key, S3_SHA256_SIZE, at + 1, strcspn(at + 1, "/"), c->signing_key);
    }
}

static void sign(const struct client *c, const char *method, const char *key, const char *query, char out[65]) {
    const struct load *l = c->load;
    char text[LINE_SIZE];
    uint8_t digest[S3_SHA256_SIZE];
    snprintf(text, sizeof(text),
             "%s\n/%s%s\n%s\nhost:127.0.0.1:%u\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:%s\n\n" SIGNED_HEADERS
             "\nUNSIGNED-PAYLOAD",
             method, l->bucket, key, query, l->port, c->date);
    s3_hash_bytes(S3_SHA256, text, strlen(text), digest);
    http_hex(digest, sizeof(digest), out);
    snprintf(text, sizeof(text), "AWS4-HMAC-SHA256\n%s\n%s\n%s", c->date, c->scope, out);
    s3_hmac(S3_SHA256, c->signing_key, S3_SHA256_SIZE, text, strlen(text), digest);
    http_hex(digest, sizeof(digest), out);
}

static ssize_t read_tls(void *session, char *out, size_t size) {
    ssize_t got;
    do {
        got = gnutls_record_recv(session, out, size);
    } while (got == GNUTLS_E_AGAIN); /* after a session ticket */
    return got < 0 ? -1 : got;
}

static bool write_tls(gnutls_session_t session, const char *bytes, size_t size) {
    for (size_t at = 0; at < size;) {
        const ssize_t sent = gnutls_record_send(session, bytes + at, size - at);
        if (sent < 0) {
            return false;
        }
        at += (size_t)sent;
    }
    return true;
}

static void expect_tls(int rc) {
    if (rc < 0) {
        errx(1, "TLS: %s", gnutls_strerror(rc));
    }
}

static FILE *open_input(struct client *c) {
    if (!c->load->tls) {
        return fdopen(c->fd, "r");
    }
    expect_tls(gnutls_init(&c->session, GNUTLS_CLIENT | GNUTLS_NO_SIGNAL));
    expect_tls(gnutls_priority_set_direct(c->session, TLS_PRIORITIES, NULL));
    expect_tls(gnutls_credentials_set(c->session, GNUTLS_CRD_CERTIFICATE, c->load->tls));
    gnutls_transport_set_int(c->session, c->fd);
    expect_tls(gnutls_handshake(c->session));
    return fopencookie(c->session, "r", (cookie_io_functions_t){.read = read_tls});
}

static struct client *client_new(struct load *l) {
    struct sockaddr_in address = {AF_INET, htons((uint16_t)l->port), {htonl(INADDR_LOOPBACK)}, {0}};
    struct client *c = calloc(1, sizeof(*c));
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (!c || fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0 ||
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) != 0) {
        err(1, "cannot connect to port %u", l->port);
    }
    c->load = l;
    c->fd = fd;
    c->in = open_input(c);
    if (!c->in) {
        err(1, "cannot read from port %u", l->port);
    }
    setvbuf(c->in, malloc(16384), _IOFBF, 16384);
    return c;
}

static const char *read_line(struct client *c, char line[LINE_SIZE]) {
    if (!fgets(line, LINE_SIZE, c->in)) {
        errx(1, "the server has closed the connection");
    }
    line[strcspn(line, "\r\n")] = '\0';
    return line;
}

static void read_bytes(struct client *c, size_t size) {
    while (size > 0) {
        size_t at = c->received % BUFFER_SIZE, step = size < BUFFER_SIZE - at ? size : BUFFER_SIZE - at;
        if (fread(c->body + at, 1, step, c->in) != step) {
            errx(1, "a response ends early");
        }
        if (c->compares &&
            (c->received + step > c->load->size || memcmp(c->body + at, c->load->content + c->received, step) != 0)) {
            errx(1, "the response differs from the file after byte %zu", c->received);
        }
        c->body[at + step] = '\0';
        c->received += step;
        size -= step;
    }
}

static unsigned long read_response(struct client *c) {
    char line[LINE_SIZE];
    unsigned long status = strtoul(read_line(c, line) + strlen("HTTP/1.1"), NULL, 10);
    size_t size = 0;
    bool chunked = false;
    while (read_line(c, line)[0]) {
        const char *value = line + strcspn(line, " ");
        chunked |= strcasecmp(line, "transfer-encoding: chunked") == 0;
        if (strncasecmp(line, "content-length:", strlen("content-length:")) == 0) {
            size = strtoull(value, NULL, 10);
        } else if (strncasecmp(line, "etag: ", strlen("etag: ")) == 0) {
            snprintf(c->etag, sizeof(c->etag), "%.79s", value + 1);
        }
    }
    c->received = 0;
    c->body[0] = '\0';
    read_bytes(c, size);
    while (chunked) {
        size = strtoull(read_line(c, line), NULL, 16);
        read_bytes(c, size);
        read_line(c, line);
        chunked = size > 0;
    }
    return status;
}

/* `key` is empty or begins with a slash. `header` is empty or a whole line. */
static void send_request(struct client *c, const char *method, const char *key, const char *query, const char *header,
                         void *body, size_t size) {
    const struct load *l = c->load;
    char head[LINE_SIZE], signature[65];
    refresh_key(c);
    sign(c, method, key, query, signature);
    snprintf(
        head, sizeof(head),
        "%s /%s%s%s%s HTTP/1.1\r\nHost: 127.0.0.1:%u\r\nx-amz-content-sha256: UNSIGNED-PAYLOAD\r\nx-amz-date: %s\r\n"
        "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=" SIGNED_HEADERS ", Signature=%s\r\n"
        "Content-Length: %zu\r\n%s\r\n",
        method, l->bucket, key, query[0] ? "?" : "", query, l->port, c->date, l->access_key, c->scope, signature, size,
        header);
    if (c->session) {
        c->was_sent = write_tls(c->session, head, strlen(head)) && write_tls(c->session, body, size);
    } else {
        struct iovec parts[] = {{head, strlen(head)}, {body, size}};
        ssize_t sent = sendmsg(c->fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_NOSIGNAL);
        c->was_sent = sent == (ssize_t)(strlen(head) + size);
    }
    /* A delayed acknowledgement would cost a server that uses Nagle's algorithm 40 ms. */
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
}

static void expect_success(struct client *c, const char *method, const char *key) {
    unsigned long status = read_response(c);
    if (status / 100 != 2 || !c->was_sent) {
        errx(1, "%s /%s%s: status %lu: %.500s", method, c->load->bucket, key, status, c->body);
    }
}

static void request(struct client *c, const char *method, const char *key, const char *query, const char *header,
                    void *body, size_t size) {
    send_request(c, method, key, query, header, body, size);
    expect_success(c, method, key);
}

/* ---- workloads -------------------------------------------------------------------------------------------------- */

/* The system's generator would take a noticeable part of a short run. */
static void fill_random(uint8_t *out, size_t size) {
    const uint64_t seed = (uint64_t)arc4random() << 32;
    for (size_t at = 0; at < size; at += sizeof(seed)) {
        const uint64_t word = measure_scatter(measure_scatter(seed + at));
        memcpy(out + at, &word, sizeof(word));
    }
}

static void object_key(uint64_t index, char out[64]) {
    snprintf(out, 64, "/%03u/%09" PRIu64, (unsigned)(index % FOLDERS), index);
}

/* Each page gets the number of the request, so that no server can deduplicate a chunk. */
static void stamp_content(struct client *c, uint64_t index, size_t size) {
    if (!c->content) {
        c->content = malloc(c->load->size + sizeof(index));
        fill_random(c->content, c->load->size);
    }
    for (size_t at = 0; at < size; at += STAMP_STEP) {
        memcpy(c->content + at, &index, sizeof(index));
    }
}

static void put_content(struct client *c, uint64_t index, uint64_t object, size_t size) {
    char key[64];
    stamp_content(c, index, size);
    object_key(object, key);
    request(c, "PUT", key, "", "", c->content, size);
}

static void put_object(struct client *c, uint64_t index) {
    put_content(c, index, index, c->load->size);
}

static void put_scattered(struct client *c, uint64_t index) {
    char key[64];
    stamp_content(c, index, c->load->size);
    snprintf(key, sizeof(key), "/%08x%08x%016" PRIx64, arc4random(), arc4random(), measure_scatter(index));
    send_request(c, "PUT", key, "", "", c->content, c->load->size);
    c->load->failed += read_response(c) / 100 != 2;
}

static void put_mixed_object(struct client *c, uint64_t index) {
    const uint32_t least = MIXED_SIZE_MIN << arc4random_uniform(MIXED_DOUBLINGS);
    uint64_t object = index;
    if (index >= c->load->objects) {
        object = arc4random_uniform((uint32_t)c->load->objects);
    }
    put_content(c, index, object, least + arc4random_uniform(least));
}

static void remove_object(struct client *c, uint64_t index) {
    char key[64];
    object_key(4 * index, key);
    request(c, "DELETE", key, "", "", NULL, 0);
}

static void send_get(struct client *c, uint64_t index) {
    char key[64];
    object_key(index % c->load->objects, key);
    send_request(c, "GET", key, "", "", NULL, 0);
}

static void receive_object(struct client *c, uint64_t index) {
    char key[64];
    index %= c->load->objects;
    object_key(index, key);
    expect_success(c, "GET", key);
    if (c->received != c->load->size ||
        (c->received >= sizeof(index) && c->received <= BUFFER_SIZE && memcmp(c->body, &index, sizeof(index)) != 0)) {
        errx(1, "%s has the wrong content", key);
    }
}

static void get_object(struct client *c, uint64_t index) {
    send_get(c, index);
    receive_object(c, index);
}

static void list_page(struct client *c, uint64_t index) {
    (void)index;
    request(c, "GET", "", c->load->query, "", NULL, 0);
}

static size_t part_size(const struct load *l, uint64_t index) {
    return l->size - index * PART_SIZE < PART_SIZE ? l->size - index * PART_SIZE : PART_SIZE;
}

static void upload_part(struct client *c, uint64_t index) {
    struct load *l = c->load;
    char query[LINE_SIZE / 2];
    snprintf(query, sizeof(query), "partNumber=%" PRIu64 "&%s", index + 1, l->query);
    request(c, "PUT", "/large", query, "", l->content + index * PART_SIZE, part_size(l, index));
    memcpy(l->etags[index], c->etag, ETAG_SIZE);
}

static void download_range(struct client *c, size_t offset, size_t size) {
    char range[96];
    snprintf(range, sizeof(range), "Range: bytes=%zu-%zu\r\n", offset, offset + size - 1);
    request(c, "GET", "/large", "", range, NULL, 0);
    if (c->received != size) {
        errx(1, "a range has %zu bytes, not %zu", c->received, size);
    }
}

static void download_part(struct client *c, uint64_t index) {
    download_range(c, index * PART_SIZE, part_size(c->load, index));
}

static void download_random_range(struct client *c, uint64_t index) {
    const size_t size = c->load->range_size;
    download_range(c, measure_scatter(index) % (c->load->size / size) * size, size);
}

static void download_whole(struct load *l, bool compares) {
    struct client *c = client_new(l);
    c->compares = compares;
    request(c, "GET", "/large", "", "", NULL, 0);
    if (c->received != l->size) {
        errx(1, "the object has %zu bytes, not %zu", c->received, l->size);
    }
}

/* Returns false when the run is over. */
static bool take_request(struct client *c) {
    struct load *l = c->load;
    return (c->start_us = now_us()) < l->until_us && (c->index = l->next++) < l->requests_max;
}

static void count_request(const struct client *c) {
    c->load->latencies_us[c->load->done++ % SAMPLES_MAX] = (uint32_t)(now_us() - c->start_us);
}

static void *client_run(void *ctx) {
    struct client *c = ctx;
    while (take_request(c)) {
        c->load->step(c, c->index);
        count_request(c);
    }
    return NULL;
}

static void run_clients(struct load *l, size_t count) {
    struct client *clients[CLIENTS_MAX];
    for (size_t i = 0; i < count; i++) {
        clients[i] = client_new(l);
        if (pthread_create(&clients[i]->thread, NULL, client_run, clients[i]) != 0) {
            errx(1, "cannot start a thread");
        }
    }
    for (size_t i = 0; i < count; i++) {
        pthread_join(clients[i]->thread, NULL);
    }
}

static bool send_next_get(struct client *c) {
    bool goes_on = take_request(c);
    if (goes_on) {
        send_get(c, c->index);
    }
    return goes_on;
}

/* One thread serves all clients, because a thread switch for each response would take processor time from the server.
 * A small response is complete soon after its first byte, so reading it may block. */
static void run_small_gets(struct load *l, size_t count) {
    struct epoll_event events[CLIENTS_MAX];
    int epoll = epoll_create1(0);
    size_t waiting = 0;
    for (size_t i = 0; i < count; i++) {
        struct client *c = client_new(l);
        struct epoll_event readable = {.events = EPOLLIN, .data.ptr = c};
        if (epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &readable) != 0) {
            err(1, "cannot watch a connection");
        }
        waiting += send_next_get(c);
    }
    while (waiting > 0) {
        int ready = epoll_wait(epoll, events, CLIENTS_MAX, -1);
        for (int i = 0; i < ready; i++) {
            struct client *c = events[i].data.ptr;
            receive_object(c, c->index);
            count_request(c);
            waiting -= !send_next_get(c);
        }
    }
}

static void upload(struct load *l, size_t clients) {
    struct http_arena arena = {0};
    struct client *c = client_new(l);
    char *document;
    size_t size;
    request(c, "POST", "/large", "uploads=", "", NULL, 0);
    const char *id = strstr(c->body, "<UploadId>");
    id = id ? id + strlen("<UploadId>") : "";
    id = http_url_encode(&arena, http_arena_copy(&arena, id, strcspn(id, "<")), false);
    l->query = http_arena_printf(&arena, "uploadId=%s", id);
    run_clients(l, clients);
    FILE *out = open_memstream(&document, &size);
    fputs("<CompleteMultipartUpload>", out);
    for (uint64_t i = 0; i < l->requests_max; i++) {
        fprintf(out, "<Part><PartNumber>%" PRIu64 "</PartNumber><ETag>%s</ETag></Part>", i + 1, l->etags[i]);
    }
    fputs("</CompleteMultipartUpload>", out);
    fclose(out);
    c = client_new(l); /* the first connection may have timed out */
    request(c, "POST", "/large", l->query, "", document, size);
    if (strstr(c->body, "<Error")) {
        errx(1, "the upload has failed: %.500s", c->body);
    }
}

/* ---- the program ------------------------------------------------------------------------------------------------ */

static uint64_t number(const char *text, uint64_t least, uint64_t most) {
    uint64_t value;
    if (!http_parse_number(text, &value) || value < least || value > most) {
        errx(2, "'%s' is not a number from %" PRIu64 " to %" PRIu64, text, least, most);
    }
    return value;
}

static void map_file(struct load *l, const char *path) {
    int fd = open(path, O_RDONLY);
    l->size = (size_t)lseek(fd, 0, SEEK_END);
    l->requests_max = (l->size + PART_SIZE - 1) / PART_SIZE;
    l->content = mmap(NULL, l->size, PROT_READ, MAP_SHARED, fd, 0);
    if (l->content == MAP_FAILED || l->requests_max > PARTS_MAX) {
        err(1, "cannot use %s", path);
    }
}

static void run_mode(struct load *l, const char *mode, int count, char **args) {
    if (strcmp(mode, "create") == 0) {
        request(client_new(l), "PUT", "", "", "", NULL, 0);
    } else if ((strcmp(mode, "put") == 0 || strcmp(mode, "get") == 0) && count == 4) {
        l->step = mode[0] == 'p' ? put_object : get_object;
        l->until_us = now_us() + number(args[1], 1, INT32_MAX) * 1000000;
        l->objects = number(args[2], 1, INT64_MAX);
        l->requests_max = mode[0] == 'p' ? l->objects : UINT64_MAX;
        l->size = number(args[3], 0, INT32_MAX / 2);
        if (mode[0] == 'g' && l->size <= SMALL_SIZE_MAX) {
            run_small_gets(l, number(args[0], 1, CLIENTS_MAX));
        } else {
            run_clients(l, number(args[0], 1, CLIENTS_MAX));
        }
    } else if (strcmp(mode, "scatter") == 0 && count == 4) {
        l->step = put_scattered;
        l->until_us = now_us() + number(args[1], 1, INT32_MAX) * 1000000;
        l->requests_max = number(args[2], 1, INT32_MAX);
        l->size = number(args[3], 0, INT32_MAX / 2);
        run_clients(l, number(args[0], 1, CLIENTS_MAX));
    } else if (strcmp(mode, "thin") == 0 && count == 2) {
        l->step = remove_object;
        l->requests_max = number(args[1], 1, INT32_MAX) / 4;
        run_clients(l, number(args[0], 1, CLIENTS_MAX));
    } else if (strcmp(mode, "churn") == 0 && count == 3) {
        l->step = put_mixed_object;
        l->size = MIXED_SIZE_MIN << MIXED_DOUBLINGS;
        l->objects = number(args[1], 1, INT32_MAX);
        l->requests_max = l->objects * (1 + number(args[2], 0, INT32_MAX));
        run_clients(l, number(args[0], 1, CLIENTS_MAX));
    } else if (strcmp(mode, "ranges") == 0 && count == 4) {
        l->step = download_random_range;
        map_file(l, args[3]);
        l->requests_max = number(args[1], 1, INT64_MAX);
        l->range_size = number(args[2], 1, l->size);
        run_clients(l, number(args[0], 1, CLIENTS_MAX));
    } else if (strcmp(mode, "list") == 0 && count == 2) {
        l->step = list_page;
        l->query = args[0];
        l->requests_max = number(args[1], 1, SAMPLES_MAX);
        run_clients(l, 1);
    } else if (strcmp(mode, "upload") == 0 && count == 2) {
        l->step = upload_part;
        map_file(l, args[1]);
        upload(l, number(args[0], 1, CLIENTS_MAX));
    } else if (strcmp(mode, "compare") == 0 && count == 1) {
        map_file(l, args[0]);
        download_whole(l, true);
    } else if (strcmp(mode, "download") == 0 && count == 2 && strcmp(args[0], "1") == 0) {
        map_file(l, args[1]);
        download_whole(l, false);
    } else if (strcmp(mode, "download") == 0 && count == 2) {
        l->step = download_part;
        map_file(l, args[1]);
        run_clients(l, number(args[0], 1, CLIENTS_MAX));
    } else {
        errx(2, "unknown mode or wrong arguments; see the top of tests/bench/bench_s3.c");
    }
}

static int compare_latencies(const void *a, const void *b) {
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

int main(int argc, char **argv) {
    static struct load l = {.until_us = UINT64_MAX};
    l.secret_key = getenv("AWS_SECRET_ACCESS_KEY");
    l.access_key = getenv("AWS_ACCESS_KEY_ID");
    if (argc < 4 || !l.secret_key || !l.access_key) {
        errx(2, "usage: bench_s3 PORT MODE BUCKET ...; see the top of tests/bench/bench_s3.c");
    }
    l.port = (unsigned)number(argv[1], 1, UINT16_MAX);
    l.bucket = argv[3];
    if (getenv("BENCH_S3_TLS")) {
        expect_tls(gnutls_certificate_allocate_credentials(&l.tls));
    }
    uint64_t start_us = now_us();
    run_mode(&l, argv[2], argc - 4, argv + 4);
    double seconds = (double)(now_us() - start_us) / 1e6;
    uint64_t done = l.done;
    size_t samples = done < SAMPLES_MAX ? done : SAMPLES_MAX, median = samples / 2, p99 = samples * 99 / 100;
    qsort(l.latencies_us, samples, sizeof(l.latencies_us[0]), compare_latencies);
    printf("{\"requests\":%" PRIu64 ",\"failed\":%" PRIu64 ",", done, (uint64_t)l.failed);
    printf("\"seconds\":%.3f,\"per_second\":%.2f,\"p50_ms\":%.2f,\"p99_ms\":%.2f}\n", seconds, (double)done / seconds,
           l.latencies_us[median] / 1e3, l.latencies_us[p99] / 1e3);
    return 0;
}
