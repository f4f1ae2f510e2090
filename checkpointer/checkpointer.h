/* checkpointer.h - the program changeagent-checkpointer: makes checkpoints of its scopes when they
 * are due, and looks after their files.
 *
 * The program can be killed at any moment, so it has no graceful shutdown. Unfinished work is
 * repeated or cleaned up at its next start, or by other checkpointers. */
#ifndef CHECKPOINTER_CHECKPOINTER_H
#define CHECKPOINTER_CHECKPOINTER_H

/* Runs the program to its end, and returns its exit code. */
int checkpointer_main(int argc, char **argv);

#endif
