/* journal_thread.h - the journal thread makes entries, terms and votes durable for consensus.
 *
 * It writes all STORE messages that wait in one transaction and then replies once, with STORED.
 * Durable entries go on to the apply thread. How they are stored is in journal.h. */
#ifndef STORAGE_JOURNAL_THREAD_H
#define STORAGE_JOURNAL_THREAD_H

/* Limits of the apply thread's queue. The journal thread waits while that queue is full. A leader
 * accepts at most RAFT_WAITING_BYTES, which equals its limit, so its journal never waits. */
enum { JOURNAL_LEADER_AHEAD_BYTES = 32 << 20, JOURNAL_FOLLOWER_AHEAD_BYTES = 4 << 20 };

/* The thread's exit code after it has installed a snapshot. The process must restart to open it. */
enum { JOURNAL_EXIT_INSTALLED = 1 };

/* Runs the thread; takes a `struct storage_context` and returns the exit code. */
int journal_thread_run(void *context);

#endif
