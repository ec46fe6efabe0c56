/* Stream sockets with deadlines. */
#ifndef SOCKET_H
#define SOCKET_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include "timeout.h"

#define CONNECT_TIMEOUT_MS timeout_scale(10000)

/* Monotonic time in milliseconds. */
int64_t now_ms(void);

/*
 * Creates a socket that is closed on exec, raises no SIGPIPE, and does not take the number of a
 * standard stream. Returns it, or -1.
 */
int socket_create(int family);

/* Creates two such sockets that are connected to each other. */
bool socket_create_pair(int ends[2]);

/* Reads exactly `count` bytes. */
bool socket_receive(int socket, void *into, size_t count, int64_t deadline);

/* Waits until the socket is readable, or writable if `writes` is set, or until the deadline. */
bool socket_wait(int socket, bool writes, int64_t deadline);

/*
 * Sends two buffers as one message. Returns the number of bytes sent, which is short if the peer
 * has gone.
 */
size_t socket_send(int socket, const void *first, size_t first_length, const void *second,
                   size_t second_length, int64_t deadline);

/*
 * Identifies the socket behind a descriptor. An application may close the descriptor and open
 * something else with the same number.
 */
ino_t socket_identity(int socket);

/* Whether the descriptor still refers to that socket. If not, it must not be used or closed. */
bool socket_is_ours(int socket, ino_t identity);

/* Whether the peer has closed the connection. */
bool socket_is_gone(int socket);

#endif
