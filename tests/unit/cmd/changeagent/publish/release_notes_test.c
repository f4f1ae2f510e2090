#include "cmd/changeagent/publish/release_notes.h"

#include "common/err.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <unistd.h>

/* Returns the number of lines that release_notes_print writes, and copies the last one. */
static unsigned print(struct release_notes *notes, char last[256])
{
    FILE *file = tmpfile();
    int saved = dup(STDERR_FILENO);
    unsigned lines = 0;
    CHECK(file != NULL && saved >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0);
    release_notes_print(notes, true);
    CHECK(dup2(saved, STDERR_FILENO) >= 0);
    close(saved);
    CHECK(fseek(file, 0, SEEK_SET) == 0);
    while (fgets(last, 256, file) != NULL)
        lines++;
    fclose(file);
    return lines;
}

TEST(five_thousand_machines_with_different_reasons_take_fourteen_lines)
{
    SCOPED(release_notes) notes = {0};
    char name[32], last[256];
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < 5000; i++) {
            snprintf(name, sizeof name, "edge.%u", i);
            release_notes_set(&notes, name, RELEASE_NOTE_LEFT_OUT, name);
        }
        CHECK(print(&notes, last) == (round == 0 ? 14 : 0));
        CHECK(strstr(last, "4987 more machines left out for other reasons") != NULL);
    }
}

TEST_MAIN()
