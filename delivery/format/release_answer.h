/* release_answer.h - the flags with which a machine reports on a staged release.
 *
 * A machine NAME sends the flags in the reports of its consumer NAME.release. The report's detail
 * begins with the id of the release to which the flags refer, optionally followed by a space and a
 * reason. */
#ifndef DELIVERY_FORMAT_RELEASE_ANSWER_H
#define DELIVERY_FORMAT_RELEASE_ANSWER_H

enum release_answer {
    /* The machine has seen the publisher's request to report whether it is ready, and will
     * answer. */
    RELEASE_ANSWER_CHECKING = 1 << 8,
    /* The machine was ready, and will not switch to the new version while this flag is stored. */
    RELEASE_ANSWER_UNSWITCHED = 1 << 9,
    /* The machine may have switched to the new version. */
    RELEASE_ANSWER_SWITCHING = 1 << 10,
    /* The change alters the machine's files. */
    RELEASE_ANSWER_AFFECTED = 1 << 11,
    /* The change does not alter the machine's files. */
    RELEASE_ANSWER_UNAFFECTED = 1 << 12,
    /* The `sync` process that had reported the machine as ready no longer takes part in the
     * release. */
    RELEASE_ANSWER_GONE = 1 << 13,
    /* The machine signed off (left the fleet on purpose) while it was trying the new version, and
     * had not failed. */
    RELEASE_ANSWER_LEFT = 1 << 14,
    /* The machine has reverted, reloaded and run its health command. */
    RELEASE_ANSWER_BACK = 1 << 15,
    /* Set together with RELEASE_ANSWER_BACK if the revert, the reload or the health command failed.
     * The report's detail gives the reason. */
    RELEASE_ANSWER_UNHEALTHY = 1 << 16,
    /* The machine's process has exited. Releases other than the one named in the report ignore the
     * report. */
    RELEASE_ANSWER_SIGNED_OFF = 1 << 17,
    /* Set together with RELEASE_ANSWER_LEFT if the machine signed off before a health check had
     * passed. */
    RELEASE_ANSWER_UNPROVEN = 1 << 18,
};

#endif
