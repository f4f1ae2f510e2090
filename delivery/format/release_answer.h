/* release_answer.h - the flags with which a machine reports on a staged release.
 *
 * They are flags of the consumer NAME.release. The detail of the report begins with the id of the
 * release to which they refer, and may continue with a space and a reason. A report without them
 * means what it means to an earlier publisher, so a cluster that cannot store them is safe. */
#ifndef DELIVERY_FORMAT_RELEASE_ANSWER_H
#define DELIVERY_FORMAT_RELEASE_ANSWER_H

enum release_answer {
    RELEASE_ANSWER_CHECKING = 1 << 8,   /* it has seen the call, and will answer it */
    RELEASE_ANSWER_UNSWITCHED = 1 << 9, /* it was ready, and will not switch while this is stored */
    RELEASE_ANSWER_SWITCHING = 1 << 10, /* it may have switched */
    RELEASE_ANSWER_AFFECTED = 1 << 11,  /* the change alters its files */
    RELEASE_ANSWER_UNAFFECTED = 1 << 12, /* it does not */
    RELEASE_ANSWER_GONE = 1 << 13,       /* the process that was ready no longer takes part */
    RELEASE_ANSWER_LEFT = 1 << 14,       /* it has signed off in a trial that had not failed */
    RELEASE_ANSWER_BACK = 1 << 15,       /* it has reverted, reloaded and run its health command */
    RELEASE_ANSWER_UNHEALTHY = 1 << 16,  /* with BACK: one of those has failed; see the reason */
    RELEASE_ANSWER_SIGNED_OFF = 1 << 17, /* it has exited, and other releases ignore this report */
    RELEASE_ANSWER_UNPROVEN = 1 << 18,   /* with LEFT: before a health run had passed */
};

#endif
