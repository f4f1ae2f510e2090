#include "delivery/release/release_action.h"

#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>

struct release_plan *release_action_write(struct release_action *action,
                                          const struct release_plan *plan)
{
    action->step = RELEASE_STEP_WRITE_PLAN;
    release_plan_copy(&action->plan, plan);
    return &action->plan;
}

void release_action_abort(struct release_action *action, const struct release_plan *plan,
                          enum release_cause cause, const char *format, ...)
{
    struct release_plan *next = release_action_write(action, plan);
    va_list arguments;
    next->state = RELEASE_STATE_ABORTED;
    next->cause = cause;
    next->has_passed = false;
    va_start(arguments, format);
    vsnprintf(next->reason, sizeof next->reason, format, arguments);
    va_end(arguments);
    /* Drop a truncated UTF-8 character. The JSON encoder would replace it with the longer U+FFFD,
     * and the reason would no longer fit when it is decoded. */
    size_t size = 0, step;
    while ((step = utf8_first_size(SPAN_TEXT(next->reason + size))) > 0)
        size += step;
    next->reason[size] = '\0';
}
