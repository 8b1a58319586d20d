/* GetObjectTagging, PutObjectTagging and DeleteObjectTagging. */
#include "cli/gateways/s3/objects/object_lookup.h"
#include "cli/gateways/s3/routes.h"
#include "cli/gateways/s3/objects/tags.h"

struct s3_new_tags {
    const struct http_pair *tags;
    size_t count;
};

static void send_tags(struct s3_request *r, struct s3_object *object) {
    s3_add_version_header(r, "x-amz-version-id", r->settings, &object->version, object->is_versioned);
    s3_send_tags(r, object->tags, object->tag_count);
}

void s3_get_object_tagging(struct s3_request *r) {
    struct s3_address address;
    if (s3_address_of_request(r, S3_GET_OBJECT_TAGGING, S3_GET_OBJECT_VERSION_TAGGING, &address)) {
        s3_find_object(r, &address, send_tags);
    }
}

static void replace_tags(struct s3_request *r, struct s3_object *object) {
    const struct s3_new_tags *t = r->state;
    object->tags = t->tags;
    object->tag_count = t->count;
}

void s3_put_object_tagging(struct s3_request *r) {
    struct s3_new_tags *t = r->state = s3_alloc(r, sizeof(*t));
    const struct s3_element *root = s3_read_xml(r, "Tagging");
    struct s3_address address;
    if (!root) {
        return;
    }
    if (!s3_tags_from_xml(r, s3_xml_child(root, "TagSet"), S3_OBJECT_TAGS_MAX, &t->tags, &t->count)) {
        return;
    }
    if (!s3_address_of_request(r, S3_PUT_OBJECT_TAGGING, S3_PUT_OBJECT_VERSION_TAGGING, &address)) {
        return;
    }
    if (t->count > 0) {
        address.new_tags = s3_tags_text(&r->arena, t->tags, t->count);
    } else {
        address.new_tags = "";
    }
    s3_change_object_at(r, &address, replace_tags, 200);
}

void s3_delete_object_tagging(struct s3_request *r) {
    r->state = s3_alloc(r, sizeof(struct s3_new_tags));
    s3_change_object(r, S3_DELETE_OBJECT_TAGGING, S3_DELETE_OBJECT_VERSION_TAGGING, replace_tags, 204);
}
