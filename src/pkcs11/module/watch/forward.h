/* Takes one call through the module: its question, the library, and its record. */
#ifndef FORWARD_H
#define FORWARD_H
#include "watched-call.h"

CK_RV forward(struct watched_call *call);

#endif
