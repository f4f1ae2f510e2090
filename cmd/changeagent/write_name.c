/* write_name.c - names of writes; see write_name.h. */
#include "cmd/changeagent/write_name.h"

#include "cmd/changeagent/print_text.h"
#include "common/err.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { TXID_DIGITS = 2 * sizeof((struct ca_write *)0)->txid };

void write_name_print(const struct ca_write *write, char text[WRITE_NAME_MAX])
{
    for (size_t i = 0; i < sizeof write->txid; i++)
        snprintf(text + 2 * i, 3, "%02x", write->txid[i]);
    snprintf(text + TXID_DIGITS, WRITE_NAME_MAX - TXID_DIGITS, ".%llu",
             (unsigned long long)write->born);
}

bool write_name_parse(const char *text, struct ca_write *write)
{
    char *end;
    if (strspn(text, "0123456789abcdefABCDEF") != TXID_DIGITS || text[TXID_DIGITS] != '.')
        return false;
    const char *born = text + TXID_DIGITS + 1;
    if (*born < '0' || *born > '9')
        return false;
    for (size_t i = 0; i < sizeof write->txid; i++) {
        const char digits[] = {text[2 * i], text[2 * i + 1], '\0'};
        write->txid[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    errno = 0;
    write->born = strtoull(born, &end, 10);
    return errno == 0 && *end == '\0' && write->born > 0;
}

/* An outcome that has expired stays unknown, and what was never sent needs no name. */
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
    if (strcmp(error->name, err_name(ERR_REJECTED)) == 0)
        print_stderr("this attempt was rejected and the write is not in the log, but an earlier "
                     "attempt with the same name may still be in flight");
    else if (strcmp(error->name, err_name(ERR_ABORTED)) != 0)
        print_stderr("to go on, put the same again with --write %s", name);
    print_stderr("to see what became of it: changeagent write outcome %s", name);
    print_stderr("to make sure that it never happens: changeagent write abort %s", name);
}
