#include "gateway/handlers/page_files.h"

#include "gateway/cluster/gateway.h"
#include "gateway/handlers/links.h"

#include <stdio.h>

/* Embeds the file at `path` as the byte array `name`. */
#define FILE_BYTES(name, path)                                                    \
    __asm__(".pushsection .rodata\n.globl " #name "\n" #name ":\n.incbin \"" path \
            "\"\n.globl " #name "_end\n" #name "_end:\n.byte 0\n.popsection\n");  \
    extern const uint8_t name[], name##_end[]

FILE_BYTES(page_html, "gateway/ui/page.html");
#define PAGE_FILE(name, path, type) FILE_BYTES(name, "gateway/ui/" path);
#include "gateway/handlers/page_files.def"

static const struct page_file {
    const char *path, *type;
    const uint8_t *begin, *end;
} files[] = {
#define PAGE_FILE(name, path, type) {"/" path, type, name, name##_end},
#include "gateway/handlers/page_files.def"
};

static enum http_next send_file(struct http_request *request, const char *type,
                                const uint8_t *begin, const uint8_t *end)
{
    snprintf(request->reply.type, sizeof request->reply.type, "%s; charset=utf-8", type);
    request->reply.is_page = true;
    bytes_append(&request->reply.body, begin, (size_t)(end - begin));
    return HTTP_REPLY;
}

enum http_next root_start(struct http_request *request)
{
    const char *accept = http_request_header(request, "Accept");
    if (!http_headers_prefer(accept, "text/html", "application/json"))
        return links_root_start(request);
    const char *last_segment = strrchr(request->gateway->prefix, '/');
    if (request->path.size > 0 || last_segment == NULL)
        return send_file(request, "text/html", page_html, page_html_end);
    /* Redirect /PREFIX to /PREFIX/, because the page's relative links need the trailing slash. */
    request->reply.status = HTTP_REDIRECT;
    bytes_append(&request->reply.location, ".", 1);
    bytes_append_span(&request->reply.location, SPAN_TEXT(last_segment));
    bytes_append_string(&request->reply.location, SPAN_TEXT("/"));
    return HTTP_REPLY;
}

enum http_next page_file_start(struct http_request *request)
{
    for (size_t i = 0; i < COUNT_OF(files); i++)
        if (span_is(request->path, files[i].path))
            return send_file(request, files[i].type, files[i].begin, files[i].end);
    http_reply_error(&request->reply, HTTP_NOT_FOUND, ERR_NOT_FOUND,
                     "the console has no such file; reload the page");
    return HTTP_REPLY;
}
