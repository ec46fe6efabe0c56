/* The socket of a daemon that speaks our dialect. */
#ifndef PEER_H
#define PEER_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Monotonic time in milliseconds. */
int64_t now_ms(void);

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

/* Waits until the socket is readable, or writable if `writes` is set, or until the deadline. */
bool peer_wait(int socket, bool writes, int64_t deadline);

/*
 * Sends two buffers as one message. Returns the number of bytes sent, which is short if the peer
 * has gone.
 */
size_t peer_send(int socket, const void *first, size_t first_length, const void *second,
                 size_t second_length, int64_t deadline);

/*
 * Identifies the socket behind a descriptor. An application may close the descriptor and open
 * something else with the same number.
 */
ino_t peer_identity(int socket);

/* Whether the peer has closed the connection. */
bool peer_is_gone(int socket);

#endif
