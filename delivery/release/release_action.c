#include "delivery/release/release_action.h"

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
}
