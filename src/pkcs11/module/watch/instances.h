/*
 * p11-kit's proxy returns a new function list each time that it is asked. Each is an instance of
 * the library, which is initialized by itself and gives out the same session handles as the others.
 * Tokens, logins and objects are shared. The rest of the module sees them as one library.
 */
#ifndef INSTANCES_H
#define INSTANCES_H
#include "watched-call.h"

/* Takes the place of `forward` if the library has instances. */
CK_RV instance_forward(unsigned variant, enum position position, struct watched_call *call);

#endif
