/*
 * A direct connection to an HSM, bypassing the daemon, for operations that an application repeats.
 * Only successful replies are used. Anything else is retried through the daemon, which picks
 * another HSM or reports the error.
 */
#ifndef DIRECT_H
#define DIRECT_H
#include "request.h"

/*
 * Asks the daemon whether calls after this Init may go directly to an HSM, and connects if so.
 * Returns whether they may.
 */
bool direct_ask(const struct request *init);

/*
 * Tries to run a single-part operation, whose Init is held, directly on the HSM. Returns false if
 * the call must go to the daemon instead.
 */
bool direct_call(struct request *request);

/* Closes the direct connection when the login ends. The caller holds the lock. */
void direct_end(void);

/* Called in the child process after fork. */
void direct_forked(void);

#endif
