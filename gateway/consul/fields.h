/* fields.h - PURE: reads the fields of a JSON object as Consul does.
 *
 * Names match case-insensitively. If a name occurs several times, the last value is used. A field
 * whose value is null is ignored. `object` must be a value that json_check accepted, without
 * whitespace around it. */
#ifndef GATEWAY_CONSUL_FIELDS_H
#define GATEWAY_CONSUL_FIELDS_H

#include "common/json_scan.h"

/* Returns the first JSON value of a body, without whitespace; whatever follows it is ignored.
 * Returns an empty span, and fills in `fault`, if the body does not begin with a value. */
struct span consul_first_value(struct span body, struct json_fault *fault);

/* Returns the JSON text of the field `name`, or an empty span if the field is absent or `object` is
 * not an object. */
struct span consul_field(struct span object, const char *name);

/* Each function returns false if the field has the wrong type, and leaves its output unchanged if
 * the field is absent. A string is appended to `text`, without a NUL. A number must be a
 * non-negative integer. */
bool consul_field_text(struct span object, const char *name, struct bytes *text);
bool consul_field_number(struct span object, const char *name, uint64_t *number);

#endif
