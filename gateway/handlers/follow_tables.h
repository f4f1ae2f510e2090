/* follow_tables.h - makes a copy wait while the log may lack rows of a published table with its
 * tags (protocol/tables/table_sources.h). */
#ifndef GATEWAY_HANDLERS_FOLLOW_TABLES_H
#define GATEWAY_HANDLERS_FOLLOW_TABLES_H

#include "gateway/http/http_request.h"

/* Reads the sources of the tables, and sets the reply to 503 if the copy must wait. Otherwise,
 * tells its stream the databases, and sets `*has_tables` if it has any. Returns the errors of
 * ca_scan. */
enum ca_code follow_tables_check(struct http_request *request, struct ca *ca, uint64_t history,
                                 bool *has_tables);

#endif
