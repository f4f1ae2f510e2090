/* write_name.c - formats and parses write ids; see write_name.h. */
#include "cmd/changeagent/write_name.h"

#include "client/program/print_text.h"
#include "common/err.h"
#include "common/text.h"

#include <stdio.h>

enum { TXID_DIGITS = 2 * sizeof((struct ca_write *)0)->txid };

void write_name_print(const struct ca_write *write, char text[WRITE_NAME_MAX])
{
    hex_encode(write->txid, sizeof write->txid, text);
    snprintf(text + TXID_DIGITS, WRITE_NAME_MAX - TXID_DIGITS, ".%llu",
             (unsigned long long)write->born);
}

bool write_name_parse(const char *text, struct ca_write *write)
{
    size_t digits = strcspn(text, ".");
    return text[digits] == '.' && hex_decode(SPAN(text, digits), write->txid, sizeof write->txid) &&
           parse_u64(SPAN_TEXT(text + digits + 1), &write->born) && write->born > 0;
}

/* No advice is printed for a write whose outcome has expired, because the outcome can no longer be
 * looked up. Nor is it printed for a write that was never sent, because such a write can be retried
 * without its write id. */
void write_name_explain(const struct ca_result *result)
{
    const struct ca_error *error = &result->error;
    char name[WRITE_NAME_MAX];
    bool is_known =
        error->code != CA_OPEN && error->code != CA_TIMEOUT && error->code != CA_NO_LEADER;
    if (is_known || strcmp(error->name, err_name(ERR_OUTCOME_EXPIRED)) == 0 ||
        result->attempts == 0)
        return;
    write_name_print(&result->write, name);
    enum err err = err_by_name(error->name, strlen(error->name));
    if (err == ERR_REJECTED)
        print_stderr("this attempt was rejected and the write is not in the log, but an earlier "
                     "attempt with the same write id may still be in flight");
    else if (err_is_request_error(err))
        print_stderr("this attempt was rejected, but an earlier attempt with the same write id may "
                     "have taken effect");
    else if (error->code == CA_NO_LEADER)
        print_stderr("the write has not taken effect; to retry, repeat the put with --write %s",
                     name);
    else if (err != ERR_ABORTED)
        print_stderr("to retry safely, repeat the put with --write %s", name);
    print_stderr("to find out whether it took effect: changeagent write outcome %s", name);
    print_stderr("to cancel it if it has not taken effect: changeagent write abort %s", name);
}
