/* In a drill, counts calls in the control file, so that few have to wait for the daemon. */
#ifndef TALLY_H
#define TALLY_H
#include "watched-call.h"

/* Takes note of the role in an answer to one of the call's questions. */
void tally_note_role(const struct watched_call *call, unsigned role);

/* Whether a call may be made without asking. If so, `tally_count` must follow it. */
bool tally_admits(const struct watched_call *call, unsigned role);

void tally_count(const struct watched_call *call, unsigned role);

#endif
