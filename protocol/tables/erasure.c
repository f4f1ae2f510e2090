#include "protocol/tables/erasure.h"

#include "protocol/tables/settings.h"

/* Accepts only an empty map. An unknown field is rejected rather than ignored, because the sender
 * might have meant it to restrict what is erased. */
static enum err check(const struct table_request *request, const char **detail)
{
    return span_is(request->body, ERASURE_BODY)
               ? ERR_NONE
               : table_reject(ERR_BAD_REQUEST, "body: must be an empty msgpack map", detail);
}

static const struct table_error no_errors[] = {{0}};

const struct table_def erasure_table = {
    .kind = ENTRY_ERASE,
    .feature_level = SETTINGS_LEVEL_ERASURE,
    .unsupported = "erasing the history needs cluster.feature_level 11; upgrade all servers to "
                   "1.1.0 or later",
    .check = check,
    .errors = no_errors,
};
