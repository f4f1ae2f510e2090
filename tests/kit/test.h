/* test.h - TEST, CHECK, SKIP and TEST_MAIN over cmocka.
 *
 * A program runs every TEST of its file, from the top down. A fixture is a pair of functions that
 * run before and after a test; either may be NULL. */
#ifndef TESTS_KIT_TEST_H
#define TESTS_KIT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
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

/* Runs all tests, with one fixture around the whole group. Returns the number that failed. */
static inline int tests_run(CMFixtureFunction set_up_group, CMFixtureFunction tear_down_group)
{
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
