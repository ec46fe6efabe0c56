/*
 * A direct connection to an HSM, bypassing the daemon, for operations that an application repeats.
 * Only successful replies are used. Anything else is retried through the daemon, which picks
 * another HSM or reports the error.
 */
#ifndef DIRECT_H
#define DIRECT_H
#include "request.h"

/* Finds a session's slot. Returns false if the direct connection is in use for another slot. */
bool direct_is_available(CK_SESSION_HANDLE handle, CK_SLOT_ID *slot);

/* Makes sure that the direct connection uses this ticket, connecting if needed. */
bool direct_open(CK_SLOT_ID slot, char *path, const char *ticket);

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
