/* The connection to the cluster, through a private copy of the client's PKCS #11 library. */
#ifndef CLUSTER_H
#define CLUSTER_H
#include <stdbool.h>
#include "pkcs11.h"
#include "tables.h"

extern CK_FUNCTION_LIST *p11;

/* Connects as this component of the client, and logs in if there is a PIN. */
bool cluster_connect(const char *component);

/* The calls of one operation. `is_retry` says that what was cached may be out of date. */
typedef CK_RV cluster_task(CK_SESSION_HANDLE session, bool is_retry, void *argument);

/*
 * Runs a task in a logged-in session, and again if the session or the login was lost.
 * Returns the task's error, or REPORTED if the cause is already on the error queue.
 */
CK_RV cluster_run(cluster_task *task, void *argument);
#define REPORTED ((CK_RV) - 1)

#endif
