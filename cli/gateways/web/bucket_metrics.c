/* Serves /metrics/buckets. It lists the buckets with the user's own handle, so the node decides which names appear.
 * /metrics could not hold them: monitors may read it, and it must work while the counts are unavailable. */
#include "cli/gateways/web/parameters.h"
#include "crypto/check.h"
#include "node/base/prometheus.h"

#define SCRAPED_BUCKETS_MAX 1000
#define TEXT_SIZE_MAX ((size_t)1 << 20)

enum bucket_gauge { OBJECTS, BYTES, OLD_VERSIONS, OLD_BYTES, QUOTA_OBJECTS, QUOTA_BYTES, GAUGES };

static const struct {
    const char *name, *help;
    bool omits_zero;
} gauges[GAUGES] = {
    [OBJECTS] = {"shoal_bucket_objects", "Files of the bucket, as its quota counts them.", false},
    [BYTES] = {"shoal_bucket_bytes", "Bytes of the bucket, as its quota counts them.", false},
    [OLD_VERSIONS] = {"shoal_bucket_old_versions", "Versions that were replaced or removed, and are kept.", false},
    [OLD_BYTES] = {"shoal_bucket_old_bytes", "Bytes of the versions that were replaced or removed.", false},
    [QUOTA_OBJECTS] = {"shoal_bucket_quota_objects", "The bucket's quota of files, if it has one.", true},
    [QUOTA_BYTES] = {"shoal_bucket_quota_bytes", "The bucket's quota of bytes, if it has one.", true}};

struct web_bucket_scrape {
    struct {
        const char *name;
        uint64_t values[GAUGES];
    } buckets[SCRAPED_BUCKETS_MAX];
    size_t count;
};

static bool lists_bucket(const char *const *prefixes, size_t count, const char *bucket) {
    for (size_t i = 0; i < count; i++) {
        if (http_starts_with(prefixes[i], bucket) && strcmp(prefixes[i] + strlen(bucket), "/") == 0) {
            return true;
        }
    }
    return false;
}

/* The node reports counts of 0 for a bucket that the user may read only in part, which would look like an empty one. */
static bool has_counts(const struct shoal_client *user, const char *bucket) {
    return user->prefix_count == 0 || lists_bucket(user->prefixes, user->prefix_count, bucket) ||
           lists_bucket(user->write_prefixes, user->write_prefix_count, bucket);
}

static void add_bucket(struct web_request *r, const struct shoal_bucket *bucket) {
    struct web_bucket_scrape *scrape = r->state;
    CHECK(scrape->count < SCRAPED_BUCKETS_MAX);
    uint64_t *values = scrape->buckets[scrape->count].values;
    scrape->buckets[scrape->count++].name = http_arena_printf(&r->arena, "%s", bucket->name);
    values[OBJECTS] = bucket->files;
    values[BYTES] = bucket->bytes;
    values[OLD_VERSIONS] = bucket->old_versions;
    values[OLD_BYTES] = bucket->old_bytes;
    values[QUOTA_OBJECTS] = bucket->settings.files_max;
    values[QUOTA_BYTES] = bucket->settings.bytes_max;
}

static void send_scrape(struct web_request *r, bool is_truncated) {
    const struct web_bucket_scrape *scrape = r->state;
    struct buf text;
    struct prometheus writer = {.out = &text};
    buf_init(&text, TEXT_SIZE_MAX);
    for (enum bucket_gauge gauge = 0; gauge < GAUGES; gauge++) {
        prometheus_family(&writer, gauges[gauge].name, "gauge", gauges[gauge].help);
        for (size_t i = 0; i < scrape->count; i++) {
            const uint64_t value = scrape->buckets[i].values[gauge];
            if (value > 0 || !gauges[gauge].omits_zero) {
                prometheus_sample(&writer, PROMETHEUS_LABELS("bucket", scrape->buckets[i].name), value);
            }
        }
    }
    prometheus_single(&writer, "shoal_buckets_truncated", "gauge", "Whether more buckets follow the last one here.",
                      is_truncated);
    CHECK(!text.error);
    web_send_bytes(r, 200, "text/plain; version=0.0.4; charset=utf-8", text.bytes, text.size);
    buf_release(&text);
}

static void buckets_arrived(struct web_request *r) {
    const struct web_bucket_scrape *scrape = r->state;
    const char *after = web_text(r, "after", "");
    const struct shoal_bucket *bucket;
    int rc;
    while ((rc = shoal_bucket_next(r->op, &bucket)) == 0) {
        if (strcmp(bucket->name, after) <= 0 || !has_counts(r->user, bucket->name)) {
            continue;
        }
        if (scrape->count == SCRAPED_BUCKETS_MAX) {
            break;
        }
        add_bucket(r, bucket);
    }
    if (web_has_result(r, rc)) {
        send_scrape(r, rc == 0);
    }
}

void web_route_bucket_metrics(struct web_request *r) {
    (void)web_new_state(r, sizeof(struct web_bucket_scrape));
    web_follow(r, shoal_bucket_list(r->shoal, NULL), buckets_arrived);
}
