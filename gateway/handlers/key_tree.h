/* key_tree.h - GET /tree and GET /search: list key names, one page at a time.
 *
 * GET /tree lists one level and skips the contents of each folder, so its cost does not depend on
 * how many keys a folder has. A search reads every key of its prefix, with a time limit for each
 * page. */
#ifndef GATEWAY_HANDLERS_KEY_TREE_H
#define GATEWAY_HANDLERS_KEY_TREE_H

#include "gateway/http/http_request.h"

http_step key_tree_start;

/* The number of rows to read after skipping a folder. It is small, because the next key may begin
 * another folder that will be skipped too. */
enum { KEY_TREE_ROWS_AFTER_SEEK = 4 };

/* If the position of a scan is inside the folder, moves it past nearly all keys of that folder and
 * returns true. Returns false if `folder` is an empty string. */
bool key_tree_seek_past(struct span folder, struct bytes *position);

#endif
