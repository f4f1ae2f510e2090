#include "cmd/changeagent/dump/load_warning.h"

#include "common/time_text.h"
#include "doctor/doctor_rules.h"

#include <inttypes.h>
#include <stdio.h>

#define KEEP_ALL "changeagent cluster config set retention.min_age_s=0 retention.min_records=0"

static bool warn_of_limit(const struct ca_settings *settings, const struct load_extent *extent,
                          char text[LOAD_WARNING_MAX])
{
    uint64_t max = doctor_setting(settings, "retention.max_bytes");
    if (max == 0 || extent->bytes <= max)
        return false;
    snprintf(text, LOAD_WARNING_MAX,
             "there are %" PRIu64 " bytes to load, and this cluster removes the oldest changes "
             "while its log has more than %" PRIu64
             " (retention.max_bytes); to keep them all, run this first, and load into an empty "
             "cluster: changeagent cluster config set retention.max_bytes=0",
             extent->bytes, max);
    return true;
}

static void print_removed(uint64_t records, char text[96])
{
    snprintf(text, 96, "the changes");
    if (records > 0)
        snprintf(text, 96, "all but the newest %" PRIu64 " changes (retention.min_records)",
                 records);
}

bool load_warning(const struct ca_settings *settings, const struct load_extent *extent,
                  uint64_t now_ns, char text[LOAD_WARNING_MAX])
{
    uint64_t age_s = doctor_setting(settings, "retention.min_age_s");
    uint64_t records = doctor_setting(settings, "retention.min_records");
    uint64_t age_now_s = now_ns > extent->first_ts ? (now_ns - extent->first_ts) / 1000000000 : 0;
    char first[TIME_TEXT_SIZE], removed[96];
    if (warn_of_limit(settings, extent, text))
        return true;
    if ((age_s == 0 && records == 0) || extent->change_count_max <= records || age_now_s < age_s)
        return false;
    time_text(extent->first_ts, first);
    print_removed(records, removed);
    if (age_s > 0)
        snprintf(text, LOAD_WARNING_MAX,
                 "change %" PRIu64 " has the time %s, and this cluster removes %s %" PRIu64
                 " s after they were loaded (retention.min_age_s=%" PRIu64
                 "); to keep them all, run this before then: " KEEP_ALL,
                 extent->first_id, first, removed, age_s, age_s);
    else
        snprintf(text, LOAD_WARNING_MAX,
                 "this cluster removes %s as soon as they are loaded; to keep them all, run this "
                 "first, and load into an empty cluster: " KEEP_ALL,
                 removed);
    return true;
}
