/* Tells the daemon about the calls that the module answers itself, so that traces show them. */
#ifndef REPORT_H
#define REPORT_H
#include "request.h"

/* Reports a call that has no mechanism. Returns `rv`. */
CK_RV report_answer(enum call_id id, CK_RV rv);

/* Reports a request that was refused before the daemon saw it. Returns `rv`. */
CK_RV report_refusal(const struct request *request, CK_RV rv);

/* Reports C_Finalize without waiting for the daemon. The caller holds the lock. */
void report_finalize(void);

#endif
