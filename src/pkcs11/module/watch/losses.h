/* Makes SoftHSM2's state match an injected failure. */
#ifndef LOSSES_H
#define LOSSES_H
#include "watched-call.h"

/* Takes away what the LOSES_ flags name. */
void losses_apply(const struct watched_call *call, unsigned losses);

/* Makes the call, as if the lost objects that could not be destroyed were gone too. */
CK_RV losses_call(const struct watched_call *call);

/* Whether an error comes from an injected loss of the login, which also ends handles. */
bool losses_explain(const struct watched_call *call);

#endif
