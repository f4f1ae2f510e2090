/* fields.h - PURE: reads the fields of a JSON object as Consul does.
 *
 * Names match case-insensitively, the last of several fields with one name counts, and null is the
 * same as no field. `object` must be a value that json_check accepted, without whitespace around
 * it. */
#ifndef GATEWAY_CONSUL_FIELDS_H
#define GATEWAY_CONSUL_FIELDS_H

#include "common/json_scan.h"

/* Returns the first JSON value of a body, without whitespace; whatever follows it is ignored.
 * Returns an empty span, and fills in `fault`, if the body does not begin with a value. */
struct span consul_first_value(struct span body, struct json_fault *fault);

/* Returns the value as JSON, or an empty span if it is absent or `object` is not an object. */
struct span consul_field(struct span object, const char *name);

/* Each function returns false if the field has another type, and leaves its output unchanged if the
 * field is absent. A string is appended to `text`, without a NUL. A number must be a non-negative
 * integer. */
bool consul_field_text(struct span object, const char *name, struct bytes *text);
bool consul_field_number(struct span object, const char *name, uint64_t *number);

#endif
