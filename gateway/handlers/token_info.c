#include "gateway/handlers/token_info.h"

#include "common/json_out.h"

static void write_list(struct json_out *json, const char *name, bool all, const struct texts *list)
{
    json_out_begin(json, name, '[');
    if (all)
        json_out_string(json, NULL, "*");
    for (uint32_t i = 0; !all && i < list->count; i++)
        json_out_text(json, NULL, list->at[i]);
    json_out_end(json, ']');
}

enum http_next token_info_start(struct http_request *request)
{
    static const struct rights everything = {.read.all = true, .write.all = true};
    const struct rights *rights = request->rights != NULL ? request->rights : &everything;
    struct json_out json = {.to = &request->reply.body};
    json_out_begin(&json, NULL, '{');
    json_out_flag(&json, "required", request->rights != NULL);
    if (request->rights != NULL)
        json_out_string(&json, "name", rights->name);
    write_list(&json, "read", rights->read.all && !rights->is_monitor, &rights->read.list);
    write_list(&json, "write", rights->write.all, &rights->write.list);
    write_list(&json, "readKeys", false, &rights->read_keys.list);
    write_list(&json, "writeKeys", false, &rights->write_keys.list);
    if (rights->report_as.count > 0)
        write_list(&json, "reportAs", false, &rights->report_as);
    if (rights->is_monitor)
        json_out_flag(&json, "monitor", true);
    json_out_end_line(&json, '}');
    return HTTP_REPLY;
}
