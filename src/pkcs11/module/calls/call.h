/* Calls to the daemon. */
#ifndef CALL_H
#define CALL_H
#include "request.h"

/* Whether C_Initialize was called. Access it only with the lock held. */
extern bool is_initialized;

/*
 * Makes a call. Its arguments and result pointers follow `id`, as described at take_values. The
 * first argument of a call in a session is the session handle.
 */
CK_RV call(enum call_id id, ...);

/* Like call, for one step of a cryptographic operation. */
CK_RV call_part(enum operation operation, enum part part, enum call_id id, ...);

/* Like call, for C_EncryptInit and C_WrapKey, whose replies may have an IV for `caller`. */
CK_RV call_returning_iv(const void *caller, enum call_id id, ...);

/* Opens the daemon's side of a session. Every call also does this if needed. */
CK_RV call_open(CK_SESSION_HANDLE session);

/*
 * Whether the daemon still has a session's login, which a changed PIN can end. Some libraries ask
 * before every operation, so a yes is remembered for a moment.
 */
bool call_has_login(CK_SESSION_HANDLE session);

/* Whether the daemon has the softhsm profile. Connects to it if necessary. */
bool call_is_strict(void);

/* Refuses a call with CKR_ARGUMENTS_BAD, unless the library is not initialized. */
CK_RV bad_arguments(enum call_id id);

#endif
