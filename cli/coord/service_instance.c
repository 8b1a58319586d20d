/* Decodes and prints the information that a service instance has published. */
#include "cli/coord/service_instance.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"

static bool has_all_tags(const json_t *tags, const json_t *wanted) {
    size_t i, k;
    const json_t *tag, *one;
    json_array_foreach(wanted, i, one) {
        bool found = false;
        json_array_foreach(tags, k, tag) {
            if (json_equal(tag, one)) {
                found = true;
                break;
            }
        }
        if (!found) {
            return false;
        }
    }
    return true;
}

bool service_instance_read(const struct shoal_instance *listed, const json_t *tags, struct service_instance *out) {
    json_t *about = json_loads(listed->info, 0, NULL);
    const char *state = json_string_value(json_object_get(about, "state"));
    const char *reason = json_string_value(json_object_get(about, "reason"));
    const json_int_t weight = json_integer_value(json_object_get(about, "weight"));
    const bool valid = state && strlen(listed->address) < HEALTH_ADDRESS_MAX;
    if (valid) {
        *out = (struct service_instance){.passing = strcmp(state, "passing") == 0,
                                         .tagged = has_all_tags(json_object_get(about, "tags"), tags),
                                         .failed = json_is_true(json_object_get(about, "failed")),
                                         .lost = listed->lost,
                                         .weight = weight > 0 && weight <= SERVICE_WEIGHT_MAX ? (uint64_t)weight : 1};
        (void)snprintf(out->address, sizeof(out->address), "%s", listed->address);
        (void)snprintf(out->reason, sizeof(out->reason), "%s", reason ? reason : "");
    }
    json_decref(about);
    return valid;
}

const char *service_instance_state(const struct service_instance *instance) {
    if (instance->lost) {
        return "lost";
    }
    return instance->passing ? "passing" : "critical";
}

void service_instance_print_json(struct json_writer *w, const struct service_instance *instance, bool stale) {
    JSON_PUT_OBJECT(w, NULL, json_text("address", instance->address),
                    json_if(instance->reason[0] != '\0', json_text("reason", instance->reason)),
                    json_text("state", service_instance_state(instance)), json_uint("weight", instance->weight),
                    json_bool("stale", stale));
}
