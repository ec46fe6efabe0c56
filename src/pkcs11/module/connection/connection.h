/*
 * The connection to the daemon, which all threads share. There is no reader thread: one of the
 * threads that wait for a reply reads for all of them.
 */
#ifndef CONNECTION_H
#define CONNECTION_H
#include <pthread.h>
#include "bytes.h"
#include "pkcs11.h"

/* Internal return codes, which applications never see. */

/* The call was not sent because the daemon had already exited, so it can be retried. */
#define CKR_UNSENT (1UL << 32)
/* No daemon is reachable. */
#define CKR_NO_DAEMON (2UL << 32)

struct connection;

/* A call in flight. */
struct exchange {
  uint32_t code;
  /* the code of the Init sent before this call, or 0; then that Init's error, or CKR_OK */
  uint32_t init_code;
  CK_RV init_rv;
  /* the largest reply that this call can have */
  size_t reply_max;
  struct buffer reply;
  /* whether the call generates a key, which may take minutes */
  bool is_generation;
  int timeout_ms;
  int64_t deadline;
  /* whether the reply that is being received is that of the Init */
  bool is_init;
  enum { WAITING, ANSWERED, BROKEN } state;
  pthread_cond_t woken;
  struct exchange *next;
};

/*
 * Guards everything that threads share: connections, exchanges and sessions. Never held while
 * blocking.
 */
extern pthread_mutex_t module_lock;

/* Returns the connection to the daemon, connecting if needed. NULL if there is no daemon. */
struct connection *connection_take(void);
void connection_release(struct connection *connection);

/* The connection's number within this process, starting at 1. */
unsigned long connection_number(const struct connection *connection);

/* The number of the current connection, or 0 if there is none. The caller holds the lock. */
unsigned long connection_current(void);

/*
 * Whether the daemon of the current connection has the softhsm profile, in which a session has one
 * operation at a time. The caller holds the lock.
 */
bool connection_is_strict(void);

/*
 * Creates a private connection on a connected socket, with a timeout for its calls. Returns NULL on
 * failure.
 */
struct connection *connection_open(int socket, int timeout_ms);
/*
 * Starts using a private connection, until connection_release. Returns false if it is busy or
 * broken. The caller holds the lock, here and in the next functions.
 */
bool connection_enter(struct connection *connection);
bool connection_is_broken(const struct connection *connection);
/* Closes a private connection, either now or when its last call finishes. */
void connection_drop(struct connection *connection);
/* In a child process: abandons a connection that belongs to the parent. */
void connection_leave(struct connection *connection);

/* Returns a new code to identify a call. */
uint32_t connection_code(struct connection *connection);
/* Like connection_code, for the current connection. The caller holds the lock. */
uint32_t connection_next_code(void);

/*
 * Sends a message, preceded by an Init's message if there is one, and waits for the reply. Returns
 * CKR_OK, CKR_UNSENT or CKR_DEVICE_ERROR.
 */
CK_RV connection_exchange(struct connection *connection, struct exchange *exchange,
                          const struct buffer *init, const struct buffer *message);

/*
 * Sends a message on the current connection, which is about to be closed, if that is possible
 * without waiting. The caller holds the lock.
 */
void connection_send_last(const struct buffer *message);

/* Close a connection whose daemon violates the protocol, or that is no longer needed. */
void connection_break(struct connection *connection);
void connection_end(void);

/* Forgets the daemon's address, so that the next connection may go to a different daemon. */
void connection_forget(void);

/* Called in the child process after fork, so that it gets its own connection. */
void connection_forked(void);

#endif
