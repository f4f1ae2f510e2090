#include "cmd/changeagent/erase_boundary.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "common/json_out.h"
#include "doctor/status_counter.h"

#include <inttypes.h>
#include <stdio.h>

struct erase_boundary erase_boundary_of(const struct ca_status *status)
{
    return (struct erase_boundary){.id = status_counter(status, "api", "boundary_id"),
                                   .ts = status_counter(status, "api", "boundary_ts"),
                                   .age_s = status_counter(status, "api", "boundary_age_s")};
}

/* A status is never linearizable, so ask the node that has just served a linearizable read. */
enum ca_code erase_boundary_read(struct ca *ca, struct erase_boundary *boundary)
{
    struct ca_head head;
    struct ca_status status;
    enum ca_code code = ca_head(ca, &head);
    if (code != CA_OK || (code = ca_status(ca, (int)node_list_current(ca), &status)) != CA_OK)
        return code;
    *boundary = erase_boundary_of(&status);
    ca_status_close(&status);
    return CA_OK;
}

const char *erase_boundary_text(const struct erase_boundary *boundary,
                                char text[ERASE_BOUNDARY_TEXT_SIZE])
{
    uint64_t minutes = boundary->age_s / 60, hours = minutes / 60;
    snprintf(text, ERASE_BOUNDARY_TEXT_SIZE,
             "after change %" PRIu64 ", set %" PRIu64 "d %" PRIu64 "h %" PRIu64 "m ago",
             boundary->id, hours / 24, hours % 24, minutes % 60);
    return text;
}

void erase_boundary_print(const struct erase_boundary *boundary, enum output output)
{
    struct json_out json = {.indented = output == OUTPUT_JSON};
    char text[ERASE_BOUNDARY_TEXT_SIZE];
    if (output == OUTPUT_TABLE) {
        printf("The boundary is %s.\n", erase_boundary_text(boundary, text));
        return;
    }
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "id", boundary->id);
    json_out_time(&json, "ts", "time", boundary->ts);
    json_out_number(&json, "age_s", boundary->age_s);
    json_out_end(&json, '}');
    json_out_print(&json);
}
