/*
 * The application's sessions. Their handles survive a daemon restart: a session is reopened on the
 * next connection, without its login and operations.
 */
#ifndef SESSION_H
#define SESSION_H
#include <stdbool.h>
#include <stdint.h>
#include "bytes.h"
#include "pkcs11.h"

/* The kinds of operations. A session has at most one active operation of each kind. */
enum operation { ENCRYPT, DECRYPT, DIGEST, SIGN, VERIFY, OPERATIONS, NO_OPERATION = OPERATIONS };

enum operation_state {
  /* no operation is active */
  IDLE,
  /* an operation may be active; only the daemon knows */
  STARTED,
  /* the operation's Init is held here, and will be sent with the next call */
  HELD
};

struct session {
  CK_SESSION_HANDLE handle;
  CK_SLOT_ID slot;
  CK_FLAGS flags;
  /* NOTE_ bits, which the daemon gets when it next opens the session */
  uint32_t notes;
  /* the connection on which the daemon knows this session as `remote` */
  unsigned long connection;
  CK_ULONG remote;
  /* who is logged in, as CK_USER_TYPE + 1, and the connection on which the login was made */
  CK_ULONG user;
  unsigned long user_connection;
  /* the daemon's confirmation of the login holds until this time, or until the next doubt */
  int64_t confirmed_until;
  unsigned long confirmed_doubts;
  /* whether it is known to have no operation of any kind, and no search */
  bool is_idle;
  /* another thread is sending its held Init, which its own calls must not overtake */
  bool is_sending;
  enum operation_state states[OPERATIONS];
  struct buffer *held[OPERATIONS];
  uint32_t held_codes[OPERATIONS];
  /* whether a held operation may go directly to an HSM */
  bool is_direct[OPERATIONS];
};

/* Call these functions with the lock held. The pointers are valid only until it is released. */

/* Returns NULL for an unknown handle. */
struct session *session_find(CK_SESSION_HANDLE handle);
/* The first session at or after `*index` in the table, which it moves past it; or NULL. */
struct session *session_next(CK_ULONG *index);
/* Returns NULL if out of memory. The new session shares the login of the slot's other sessions. */
struct session *session_add(CK_SLOT_ID slot, CK_FLAGS flags);
void session_remove(struct session *session);
/* Removes the sessions of a slot, or of all slots if `every` is set. */
void session_remove_all(CK_SLOT_ID slot, bool every);

/* Records that the daemon has opened the session on this connection, with no active operations. */
void session_opened(struct session *session, unsigned long connection, CK_ULONG remote);

/* Records a login (user + 1) or a logout (0) for all sessions of a slot. */
void session_set_login(CK_SLOT_ID slot, CK_ULONG user, unsigned long connection);

/* Whether the session had a login that was lost with its connection. */
bool session_lost_login(const struct session *session, unsigned long connection);

/* Called in the child process after fork. Notes what it has inherited, for the check. */
void session_forked(void);
/* Called when a child calls C_Initialize, by which it shows that it expects no login. */
void session_disown_logins(void);
/* The NOTE_ bits to send when the daemon opens the session. */
uint32_t session_get_notes(const struct session *session);

/* Voids the daemon's confirmations of logins, and counts how often that was done. */
void session_doubt_logins(void);
unsigned long session_login_doubts(void);

/* Forgets an Init that was not sent. */
void session_drop(struct session *session, enum operation operation);

#endif
