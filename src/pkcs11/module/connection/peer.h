/* The socket of a daemon that speaks our dialect. */
#ifndef PEER_H
#define PEER_H
#include <stdbool.h>
#include <stddef.h>

/*
 * Connects to and greets the first daemon found, trying the last known address first. Returns the
 * socket, or -1.
 */
int peer_connect(bool *is_strict);

/* Whether the last attempt found a daemon that has too many applications. */
bool peer_is_full(void);

/* Connects to an HSM and sends the ticket. Returns the socket, or -1. */
int peer_connect_hsm(const char *path, const char *ticket, size_t length);

/* Forgets the last known address. */
void peer_forget(void);

#endif
