/* Describes a call to the daemon, without its data, outputs and PINs. */
#ifndef RECORD_H
#define RECORD_H
#include "watched-call.h"

/* Saves the sizes of the call's buffers, which the library overwrites. */
void record_prepare(struct watched_call *call);

/* Notes an AES-GCM IV of zeros, which the library may overwrite with an IV of its own. */
void record_zero_iv(struct watched_call *call);

/* Describes the object of a C_DestroyObject, so that the check knows which key is gone. */
void record_before_destruction(const struct watched_call *call);

/* Sends the call's record if the daemon wants it, and frees what `record_prepare` has saved. */
void record_finish(struct watched_call *call, unsigned wishes);

#endif
