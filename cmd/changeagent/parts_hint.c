#include "cmd/changeagent/parts_hint.h"

#include "client/program/print_text.h"
#include "common/err.h"
#include "delivery/format/split_file.h"

void parts_hint_print(struct ca *ca, const char *command, const char *key, struct ca_point *at)
{
    SCOPED(bytes) storage = {0};
    struct ca_page *page = NULL;
    const char *index = split_file_index_key(SPAN_TEXT(key), &storage);
    if ((at != NULL ? ca_get_key_at(ca, index, at, &page) : ca_get_key(ca, index, &page)) == CA_OK)
        print_stderr("%s: %s is a large file that is stored in parts; changeagent sync joins the "
                     "parts, and the history of the key %s shows its versions",
                     command, key, index);
    ca_page_close(page);
}
