/* Mechanisms with their parameters. */
#ifndef MECHANISM_H
#define MECHANISM_H
#include "bytes.h"
#include "pkcs11.h"

/*
 * Writes a mechanism; NULL cancels the active operation. Returns an error if the parameter is
 * invalid.
 */
CK_RV put_mechanism(struct buffer *to, const CK_MECHANISM *mechanism);

/*
 * Whether the HSM may choose part of the parameter, in which case the application must wait for the
 * reply.
 */
bool is_chosen_by_hsm(const CK_MECHANISM *mechanism);

/*
 * Writes the value that the HSM chose into the application's parameter. Sets `from->is_bad` if it
 * does not fit.
 */
void get_parameter(struct reader *from, const CK_MECHANISM *mechanism);

/*
 * Hashes a parameter's numbers and lengths, and which of its pointers are NULL, but not its bytes
 * or the exact length of its data.
 */
CK_ULONG hash_parameter_shape(const CK_MECHANISM *mechanism);

#endif
