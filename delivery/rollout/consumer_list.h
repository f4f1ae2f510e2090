/* consumer_list.h - reads all pages of named consumers into one list. */
#ifndef DELIVERY_ROLLOUT_CONSUMER_LIST_H
#define DELIVERY_ROLLOUT_CONSUMER_LIST_H

#include "client/operate.h"
#include "common/bytes.h"
#include "common/err.h"
#include "common/json_out.h"

/* A zeroed list is empty. */
struct consumer_list {
    struct ca_consumer_page all; /* the rows of all pages, with the other fields of the last one */
    struct bytes pages;          /* struct ca_consumer_page; they own the strings */
    uint32_t enough;     /* if set, reading stops after a page that exceeds this number of rows */
    bool is_all_at_head; /* it was read by consumer_list_read_at_head, without a pattern */
};

/* Reads the consumers whose names match `pattern`, which may be NULL, into an empty list. With a
 * `change` other than 0, each has a state. Returns the errors of ca_consumer_page. */
enum ca_code consumer_list_read(struct consumer_list *list, struct ca *ca, const char *pattern,
                                uint64_t change);

/* The same for the newest change, whose id it stores in `head`. Also returns the errors of ca_head.
 */
enum ca_code consumer_list_read_at_head(struct consumer_list *list, struct ca *ca,
                                        const char *pattern, uint64_t *head);

/* The same for those that match any of several patterns, which are separated by commas. */
enum ca_code consumer_list_read_any(struct consumer_list *list, struct ca *ca, const char *patterns,
                                    uint64_t change);
void consumer_list_close(struct consumer_list *list);

/* Writes those of live, expire_s, starting and rejected that are set, into an open object. */
void consumer_list_write_details(struct json_out *json, const struct ca_consumer_info *info);

/* Returns true if the consumer can receive keys that begin with `prefix`. */
bool consumer_list_follows(const struct ca_consumer_info *info, const char *prefix);

/* Returns the row NAME.release of a machine in a list that is sorted by name, or NULL. */
const struct ca_consumer_info *consumer_list_find_answer(const struct consumer_list *list,
                                                         const char *name);

#endif
