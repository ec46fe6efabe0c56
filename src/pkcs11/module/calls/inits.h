/*
 * Remembers the Inits that succeeded in this login, by key and mechanism. When one is repeated, the
 * module does not wait for the daemon, but sends it together with the call that uses it.
 */
#ifndef INITS_H
#define INITS_H
#include "request.h"

/*
 * Answers an Init locally, if possible. Sets `is_frequent` when the Init has just been repeated
 * often enough to request a direct connection.
 */
bool answer_init(const struct request *request, CK_RV *rv, bool *is_frequent);

/* Records whether the operations that follow this Init may go directly to an HSM. */
void set_init_route(const struct request *request, bool is_direct);

/* Records that the daemon accepted an Init. The caller holds the lock. */
void remember_init(const struct request *request, const struct session *session);

/*
 * Sends further operations to the daemon until they become frequent again. The caller holds the
 * lock.
 */
void forget_direct(void);

/* Forgets all Inits, because keys, permissions or logins have changed. */
void forget_inits(void);

#endif
