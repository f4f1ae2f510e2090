#include "delivery/sync/table_names.h"

#include "common/utf8.h"
#include "delivery/format/prefix_marker.h"

static const char *text_of(sqlite3_value *value)
{
    const char *text = (const char *)sqlite3_value_text(value);
    return text != NULL ? text : "";
}

static bool is_usable(const char *name)
{
    for (const char *at = name; *at != '\0'; at++)
        if ((uint8_t)*at < ' ' || *at == 127 || at - name == TABLE_NAME_BYTES_MAX)
            return false;
    return utf8_is_valid(SPAN_TEXT(name));
}

static bool is_reserved(const char *name)
{
    static const char *const patterns[] = {
        "changes", "about", "about!_columns", "json!_each", "json!_tree", "sqlite!_%", "pragma!_%"};
    for (size_t i = 0; i < COUNT_OF(patterns); i++)
        if (sqlite3_strlike(patterns[i], name, '!') == 0)
            return true;
    return false;
}

/* Returns the slash of the key that follows the first tag in the JSON array `tags`, or NULL. */
static const char *end_of_tag(const char *key, const char *tags)
{
    if (strncmp(tags, "[\"", 2) != 0)
        return NULL;
    for (tags += 2; *tags != '"'; tags++, key++) {
        tags += *tags == '\\';
        if (*tags == '\0' || *tags != *key)
            return NULL;
    }
    return *key == '/' ? key : NULL;
}

static void directory_of(sqlite3_context *context, int count, sqlite3_value **values)
{
    const char *key = text_of(values[0]), *end = end_of_tag(key, text_of(values[1]));
    const char *rest = key + strnlen(key, strlen(sqlite3_user_data(context)));
    if (end == NULL || (end < rest && sqlite3_value_int(values[2]) != 0))
        end = strchr(rest, '/') != NULL ? strchr(rest, '/') : strrchr(key, '/');
    if (!prefix_marker_is_key(SPAN_TEXT(key)))
        sqlite3_result_text(context, key, end != NULL ? (int)(end - key) : 0, SQLITE_TRANSIENT);
}

static void table_name(sqlite3_context *context, int count, sqlite3_value **values)
{
    const char *directory = text_of(values[0]), *slash = strrchr(directory, '/');
    const char *last = slash != NULL ? slash + 1 : directory;
    char name[TABLE_NAME_BYTES_MAX + 2] = "_";
    if (is_usable(last))
        memcpy(name + 1, last, strlen(last) + 1);
    sqlite3_result_text(context, name + !is_reserved(name + 1), -1, SQLITE_TRANSIENT);
}

static void is_name(sqlite3_context *context, int count, sqlite3_value **values)
{
    sqlite3_result_int(context, is_usable(text_of(values[0])));
}

enum err table_names_register(struct sqlite_file *database, const char *prefix)
{
    const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
    sqlite3 *db = database->db;
    int result = sqlite3_create_function(db, "directory_of", 3, flags, (void *)(uintptr_t)prefix,
                                         directory_of, NULL, NULL);
    result |= sqlite3_create_function(db, "table_name", 1, flags, NULL, table_name, NULL, NULL);
    result |= sqlite3_create_function(db, "is_name", 1, flags, NULL, is_name, NULL, NULL);
    return sqlite_file_check(database, result);
}
