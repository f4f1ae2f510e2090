/* checkpointer.h - the program changeagent-checkpointer: creates a checkpoint of each configured
 * scope (all changes, or the changes with a matching tag) when a checkpoint is due. It also
 * verifies the checkpoint files, and deletes obsolete files.
 *
 * The program can be killed at any moment, so it has no graceful shutdown. Unfinished work is
 * repeated or cleaned up at its next start, or by other checkpointers. */
#ifndef CHECKPOINTER_CHECKPOINTER_H
#define CHECKPOINTER_CHECKPOINTER_H

/* Runs the program, and returns its exit code. */
int checkpointer_main(int argc, char **argv);

#endif
