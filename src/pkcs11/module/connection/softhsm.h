/*
 * Compiled with AS_SOFTHSM, the module is loaded in SoftHSM2's place. It then sends the
 * application's configuration of SoftHSM2 to the daemon, whose HSMs serve that token directory.
 */
#ifndef SOFTHSM_H
#define SOFTHSM_H
#include <stdbool.h>
#include "bytes.h"

#ifdef AS_SOFTHSM
#define IS_SOFTHSM 1
#else
#define IS_SOFTHSM 0
#endif

/* Reads the configuration, as SoftHSM2 does in C_Initialize. Every later connection uses it. */
void softhsm_configure(void);

/* Writes the handshake that carries the configuration, and gives the connection a new name. */
void softhsm_put_handshake(struct buffer *to);

/* Whether the next connection asks for the state of the last one, which is the parent process's. */
void softhsm_inherit(bool inherits);

/* Whether the configuration sets `library.reset_on_fork`. */
bool softhsm_resets_on_fork(void);

#endif
