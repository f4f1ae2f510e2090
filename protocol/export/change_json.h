/* change_json.h - a change as a JSON object, as HTTP clients and validators see it.
 *
 *   {"_id":17,"_ts":…,"type":1,"key":"price/7","delete":true,"tags":["app"],"headers":{"n":"v"},
 *    "ctype":"…","writer":"32 hex digits","data":{"color":"blue"}}
 *
 * Empty fields are omitted, except for the data. JSON data is written to `data` unchanged, except
 * that line breaks become spaces. Other UTF-8 is written to `data_text`, and anything else to
 * `data_base64`. `data` is never used if the change has a content type other than JSON. Numbers in
 * the data are copied as text, so they are never rounded. Dump files use a different format
 * (dump_json.h), from which a change can be restored with its hash. */
#ifndef PROTOCOL_EXPORT_CHANGE_JSON_H
#define PROTOCOL_EXPORT_CHANGE_JSON_H

#include "common/json_out.h"
#include "protocol/log/change.h"

/* Appends the change to `out` as a JSON object on one line. `_id` and `_ts` are omitted if 0.
 * Returns the change's data if the object ends with it as `data`, and else an empty span. */
struct span change_json_write(uint64_t id, uint64_t ts, const struct change *change,
                              struct bytes *out);

/* Appends `object`, which change_json_write has written, with `data_text` in place of `data`, so
 * that a reader gets the exact bytes. `json_data` is what that call has returned. */
void change_json_write_exact(struct span object, struct span json_data, struct bytes *out);

/* Writes the fields of a change, except for its data, into the current JSON object. */
void change_json_metadata(struct json_out *json, uint64_t id, uint64_t ts,
                          const struct change *change);

/* change_json_tags writes the member "tags". change_json_headers writes `headers`, a msgpack map of
 * strings, as the object `name`. */
void change_json_tags(struct json_out *json, const struct texts *tags);
void change_json_headers(struct json_out *json, const char *name, struct span headers);

/* Returns true if `data` is valid JSON and `ctype` is empty or a JSON content type. */
bool change_json_is_json(struct span ctype, struct span data);

enum { CHANGE_JSON_WRONG_MAX = 256 };

/* A parsed change. Its spans point into `texts` or into the input. It is safe to call
 * change_json_close on a zeroed struct. */
struct change_json {
    struct change change;
    struct bytes texts;
    uint8_t hash[HASH_SIZE]; /* set only when a dump line is parsed */
};

/* Parses a value that json_check accepted. An object with any of the fields shown at the top of
 * this file is read as a change; any other value becomes the data of a change. `_id`, `_ts`,
 * `writer` and `unchecked` are ignored, and a mix of known and unknown fields is rejected. On
 * ERR_BAD_REQUEST or ERR_LIMIT, `wrong` holds a message that names the field. The caller must close
 * `json`, even after an error. */
MUST_USE enum err change_json_read(struct change_json *json, struct span value,
                                   char wrong[CHANGE_JSON_WRONG_MAX]);

/* Parses one line of a dump or import file. `object` must be a JSON object that json_check
 * accepted, without surrounding whitespace. The change does not point into the line, and its key,
 * ctype and tags are followed by a NUL.
 *
 * If `is_dump` is true, the line comes from a dump (dump_json.h), and must have the fields needed
 * to verify the change's hash: id, time or ts, hash, type, tags and data. `time` takes precedence
 * over `ts`, because other programs may round the large number in `ts`. Unknown fields are ignored.
 *
 * If `is_dump` is false, the line is a change to be imported. Fields that the log assigns are
 * ignored, and everything else may be missing or null. A string in `data` is decoded, and any other
 * JSON value is stored as its JSON text. As an exception, a line with `_id` is taken to be gateway
 * output, where `data` is always JSON, so a string keeps its quotes. An unknown field is rejected,
 * because its value would be lost.
 *
 * Returns ERR_BAD_REQUEST with the reason in `wrong`. The caller closes `json` even after an
 * error. */
MUST_USE enum err change_json_read_line(struct change_json *json, struct span object, bool is_dump,
                                        char wrong[CHANGE_JSON_WRONG_MAX]);
void change_json_close(struct change_json *json);

#endif
