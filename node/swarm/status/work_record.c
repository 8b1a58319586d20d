/* Decides from periodic samples whether a member works. A slow or full disk works, and so does a short spell of
 * presence, unless the member has nothing but short spells. */
#include "node/swarm/status/stalls_internal.h"

#define SHORT_SPELLS 3
#define STEADY_LINK_MS 5000
#define STEADY_MS (2 * DISK_HUNG_MS) /* After a restart or a stall, a fault needs this long to show again. */
#define SILENCE_MS 8000      /* A node that keeps hanging stops its pings each time, and an echo soon finds it. */
#define SPELLS_KEPT_MS 60000 /* After a longer absence, the member is simply down. */

static bool has_disk_fault(const struct work_record *w) {
    return w->last.is_present && (w->last.disk == DISK_HUNG || w->last.disk == DISK_LOST || w->last.waits_for_space);
}

static void note_spell(struct work_record *w, struct work_sample sample, uint64_t now_ms) {
    const bool has_restarted = w->last.incarnation != 0 && sample.incarnation != w->last.incarnation;
    if (has_restarted || (!w->last.is_present && !sample.has_kept_session)) {
        w->spell_began_ms = now_ms;
        w->short_spells++;
        w->has_restarted = w->has_restarted || has_restarted;
    }
    if (now_ms >= w->spell_began_ms + (w->has_restarted ? STEADY_MS : STEADY_LINK_MS)) {
        w->short_spells = 0;
        w->has_restarted = false;
    }
}

void work_record_note(struct work_record *w, struct work_sample sample, uint64_t now_ms) {
    CHECK(now_ms >= w->present_ms && now_ms >= w->worked_ms);
    const bool falls_silent = !sample.is_present && sample.has_kept_session && w->last.disk == DISK_HUNG;
    if (falls_silent && now_ms < w->present_ms + SILENCE_MS) {
        return;
    }
    if (sample.incarnation == 0) {
        sample.incarnation = w->last.incarnation;
    }
    if (sample.is_present) {
        note_spell(w, sample, now_ms);
        w->present_ms = now_ms;
    }
    w->last = sample;
    if (has_disk_fault(w)) {
        w->stalled_ms = now_ms;
    } else if (sample.is_present && w->short_spells < SHORT_SPELLS) {
        w->worked_ms = now_ms;
    }
}

struct stall work_record_stall(const struct work_record *w, uint64_t now_ms) {
    if (w->last.waits_for_space) {
        return (struct stall){STALL_NO_SPACE, now_ms - w->worked_ms};
    }
    if (has_disk_fault(w)) {
        return (struct stall){w->last.disk == DISK_HUNG ? STALL_HUNG : STALL_DELETED, now_ms - w->worked_ms};
    }
    if (w->link.peer != 0) {
        return (struct stall){STALL_LINK, w->link.broken_ms};
    }
    /* The present spell may yet become a long one, so it does not count. */
    if (w->short_spells >= SHORT_SPELLS && w->spell_began_ms > w->worked_ms &&
        now_ms < w->present_ms + SPELLS_KEPT_MS) {
        return (struct stall){w->has_restarted ? STALL_RESTARTS : STALL_FLAPS, w->spell_began_ms - w->worked_ms};
    }
    return (struct stall){STALL_NONE, 0};
}

bool work_record_is_steady(const struct work_record *w, uint64_t now_ms) {
    if (!w->last.is_present || w->short_spells >= SHORT_SPELLS || w->link.peer != 0) {
        return false;
    }
    if (w->stalled_ms != 0 && now_ms < w->stalled_ms + STEADY_MS) {
        return false;
    }
    return now_ms >= w->spell_began_ms + STEADY_LINK_MS;
}
