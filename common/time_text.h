/* time_text.h - a time as text, in UTC and with all nine digits of its fraction.
 *
 *     2026-12-22T19:35:29.102528277Z
 *
 * Programs that store numbers as doubles would round a count of nanoseconds; a string stays exact.
 */
#ifndef COMMON_TIME_TEXT_H
#define COMMON_TIME_TEXT_H

#include <stdint.h>

enum { TIME_TEXT_SIZE = 32 };

/* Formats `ns`, a time in nanoseconds since 1970, as a NUL-terminated string. */
void time_text(uint64_t ns, char text[TIME_TEXT_SIZE]);

#endif
