/* tag.h - checks the tags of new writes, and the tags and paths in requests.
 *
 * change.h is less strict, because the log may contain tags from older versions that these checks
 * reject. */
#ifndef PROTOCOL_LOG_TAG_H
#define PROTOCOL_LOG_TAG_H

#include "common/bytes.h"

enum { TAG_BYTES_MAX = 256 };

/* Returns false if the tag is invalid, and sets `*reason` to a static message. Control characters
 * are rejected because they usually come from a file with CR LF, and make different tags look the
 * same. */
bool tag_check(struct span tag, const char **reason);

/* Like tag_check(), but for a search or permission term, which is either a tag or a wildcard (PATH/
 * followed by a star). A star anywhere else is rejected, because it would look like a wildcard but
 * match only a literal star. */
bool tag_check_term(struct span term, const char **reason);

#endif
