/* test.h - TEST, CHECK, SKIP and TEST_MAIN over cmocka.
 *
 * A program runs every TEST of its file, from the top down. A fixture is a pair of functions that
 * run before and after a test; either may be NULL. If the environment variable TEST_FILTER is set,
 * only the tests whose names contain it run. */
#ifndef TESTS_KIT_TEST_H
#define TESTS_KIT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

static struct CMUnitTest all_tests[256];
static size_t all_tests_count;

static inline void tests_add(const char *name, CMUnitTestFunction function)
{
    if (all_tests_count == sizeof all_tests / sizeof *all_tests)
        abort();
    all_tests[all_tests_count++] = (struct CMUnitTest){.name = name, .test_func = function};
}

static inline void tests_set_fixtures(const struct CMUnitTest *listed, size_t count)
{
    for (size_t i = 0; i < all_tests_count; i++)
        for (size_t j = 0; j < count; j++)
            if (all_tests[i].test_func == listed[j].test_func)
                all_tests[i] = listed[j];
}

static inline void tests_keep_only(const char *filter)
{
    size_t kept = 0;
    for (size_t i = 0; i < all_tests_count; i++)
        if (strstr(all_tests[i].name, filter) != NULL)
            all_tests[kept++] = all_tests[i];
    all_tests_count = kept;
}

/* Runs all tests, with one fixture around the whole group. Returns the number that failed. */
static inline int tests_run(CMFixtureFunction set_up_group, CMFixtureFunction tear_down_group)
{
    const char *filter = getenv("TEST_FILTER");
    if (filter != NULL)
        tests_keep_only(filter);
    if (all_tests_count == 0) {
        print_error("no test has '%s' in its name\n", filter != NULL ? filter : "");
        return 1;
    }
    setenv("no_proxy", "*", 1); /* a unit test talks only to its own servers */
    return _cmocka_run_group_tests("tests", all_tests, all_tests_count, set_up_group,
                                   tear_down_group);
}

/* The priority orders the constructors by line. The compiler reserves those up to 100. */
#define TEST(name)                                                                 \
    static void name(void **test_state_);                                          \
    __attribute__((constructor(100 + __LINE__))) static void add_test_##name(void) \
    {                                                                              \
        tests_add(#name, name);                                                    \
    }                                                                              \
    static void name(void **test_state_ __attribute__((unused)))

#define CHECK(condition) assert_true(condition)

/* These print both values if they differ. A span is any struct with `data` and `size`. */
#define CHECK_NUMBER(actual, expected) \
    tests_check_number(#actual, (actual), (expected), __FILE__, __LINE__)
#define CHECK_STRING(actual, expected) \
    tests_check_string(#actual, (actual), (expected), __FILE__, __LINE__)
#define CHECK_SPAN(actual, expected)                                                           \
    do {                                                                                       \
        const __auto_type actual_ = (actual);                                                  \
        const __auto_type expected_ = (expected);                                              \
        tests_check_bytes(#actual, actual_.data, actual_.size, expected_.data, expected_.size, \
                          __FILE__, __LINE__);                                                 \
    } while (0)

/* A long double holds every integer of 64 bits exactly, with or without a sign. */
static inline void tests_check_number(const char *name, long double actual, long double expected,
                                      const char *file, int line)
{
    if (actual == expected)
        return;
    print_error("%s is %.20Lg, expected %.20Lg\n", name, actual, expected);
    _fail(file, line);
}

static inline void tests_print_bytes(const unsigned char *data, size_t size)
{
    enum { SHOWN_MAX = 1024 };
    print_error("\"");
    for (size_t i = 0; i < size && i < SHOWN_MAX; i++)
        print_error(data[i] >= ' ' && data[i] <= '~' ? "%c" : "\\x%02x", data[i]);
    print_error("\" (%zu bytes)", size);
}

static inline void tests_check_bytes(const char *name, const void *actual, size_t actual_size,
                                     const void *expected, size_t expected_size, const char *file,
                                     int line)
{
    if (actual_size == expected_size &&
        (actual_size == 0 || memcmp(actual, expected, actual_size) == 0))
        return;
    print_error("%s is ", name);
    tests_print_bytes(actual, actual_size);
    print_error(", expected ");
    tests_print_bytes(expected, expected_size);
    print_error("\n");
    _fail(file, line);
}

static inline void tests_check_string(const char *name, const char *actual, const char *expected,
                                      const char *file, int line)
{
    if (actual != NULL) {
        tests_check_bytes(name, actual, strlen(actual), expected, strlen(expected), file, line);
        return;
    }
    print_error("%s is NULL, expected \"%s\"\n", name, expected);
    _fail(file, line);
}

/* Ends a test that this machine cannot run. scripts/run-tests counts the line. */
#define SKIP(reason)                            \
    do {                                        \
        print_message("skipped: %s\n", reason); \
        skip();                                 \
    } while (0)

#define T_FIXTURE(name, set_up, tear_down) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* The arguments are a T_FIXTURE for each test that needs a fixture. */
#define TEST_MAIN(...)                                              \
    int main(void)                                                  \
    {                                                               \
        const struct CMUnitTest listed[] = {__VA_ARGS__};           \
        tests_set_fixtures(listed, sizeof listed / sizeof *listed); \
        return tests_run(NULL, NULL);                               \
    }

/* Runs each test inside the same fixture. */
#define TEST_MAIN_FIXTURE(set_up, tear_down)           \
    int main(void)                                     \
    {                                                  \
        for (size_t i = 0; i < all_tests_count; i++) { \
            all_tests[i].setup_func = set_up;          \
            all_tests[i].teardown_func = tear_down;    \
        }                                              \
        return tests_run(NULL, NULL);                  \
    }

#endif
