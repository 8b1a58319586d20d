/* Groups and ACLs, which belong to one machine, and which a download must not undo. */
#include <inttypes.h>
#include <sys/stat.h>

#include "tests/sync/model.h"

void access_restrict(const struct model_file *file) {
    const uint32_t groups[] = {file->group, MODEL_SHARED_GROUP, MODEL_FOREIGN_GROUP};
    const uint32_t group = groups[model_draw(3)];
    const bool has_acl = group == file->group || one_in(2);
    model_log("a user gives %s the group %" PRIu32 "%s", file->path, group, has_acl ? ", and an ACL" : "");
    disk_set_access(file->path, group, has_acl);
}

/* Whether an entry of the ACL stands in for the old group, while the new one has no more rights than all others. */
static bool names_old_group(const struct model_file *old, const struct model_file *replacement) {
    const struct model_group_entries *acl = &replacement->acl;
    const bool keeps_rights = !old->has_acl || acl->named_rights == old->acl.owning_rights;
    return acl->named == old->group && keeps_rights && (acl->owning_rights & ~replacement->mode & S_IRWXO) == 0;
}

/* A download may bring another mode, so this compares only the owners of its group bits. */
void access_check(const struct model_file *old, const struct model_file *replacement) {
    const uint32_t group_only = replacement->mode >> 3 & ~replacement->mode & S_IRWXO;
    const bool keeps_group = replacement->group == old->group;
    const bool loses_acl = old->has_acl && !replacement->has_acl;
    if (group_only != 0 && (loses_acl || (!keeps_group && !names_old_group(old, replacement)))) {
        model_fail("the replacement of %s opens it to a group", old->path);
    }
    if (old->group != MODEL_FOREIGN_GROUP && (!keeps_group || old->has_acl != replacement->has_acl)) {
        model_fail("the replacement of %s loses its group or its ACL", old->path);
    }
}
