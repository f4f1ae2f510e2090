/* tag.h - checks the tags of new writes, and the tags and paths in requests.
 *
 * change.h accepts more, because older versions have written such tags to the log. */
#ifndef PROTOCOL_LOG_TAG_H
#define PROTOCOL_LOG_TAG_H

#include "common/bytes.h"

enum { TAG_BYTES_MAX = 256 };

/* False: the tag is not valid, and `*reason` gets a constant sentence. Control characters are
 * refused: they usually come from a file with CR LF, and the tag looks like another one. */
bool tag_check(struct span tag, const char **reason);

/* The same for a tag or PATH/ and a star. A star elsewhere is refused, because it would match only
 * itself. */
bool tag_check_term(struct span term, const char **reason);

#endif
