/* Ends a session's operation, as an error from the library would have done. */
#ifndef OPERATIONS_H
#define OPERATIONS_H
#include "library.h"

/* `step` is any call that belongs to the operation. */
void operation_end(CK_SESSION_HANDLE session, enum call_id step);

#endif
