/* The socket of a daemon that speaks our dialect. */
#ifndef PEER_H
#define PEER_H
#include <stdbool.h>
#include <stddef.h>
#include "pkcs11.h"

/*
 * Connects to and greets the first daemon found, trying the last known address first. Returns the
 * socket, or -1.
 */
int peer_connect(bool *is_strict);

/*
 * Whether the daemon's profile has PKCS #11 3.2; true if no daemon answers. It needs no
 * C_Initialize, and leaves no connection open. The answer is kept until peer_forget.
 */
bool peer_has_3_2(void);

/* Whether peer_connect has connected over TCP. */
bool peer_is_remote(void);

/*
 * The error to return if the last attempt was refused, for example by a daemon that has too many
 * applications. Returns `otherwise` if it found no daemon.
 */
CK_RV peer_refusal(CK_RV otherwise);

/* Connects to an HSM and sends the ticket. Returns the socket, or -1. */
int peer_connect_hsm(const char *path, const char *ticket, size_t length);

/* Forgets the last known address, and its daemon's answer. */
void peer_forget(void);

#endif
