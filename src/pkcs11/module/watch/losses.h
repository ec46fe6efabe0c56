/* Makes the library's state match an injected failure. */
#ifndef LOSSES_H
#define LOSSES_H
#include "watched-call.h"

/* Takes away what the LOSES_ flags name. */
void losses_apply(const struct watched_call *call, unsigned losses);

/* Whether an error comes from an injected loss of the login, which also ends handles. */
bool losses_explain(const struct watched_call *call);

#endif
