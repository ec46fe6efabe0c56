/* The program's sessions and logins, which follow from its calls. All functions are thread-safe. */
#ifndef SESSIONS_H
#define SESSIONS_H
#include "bytes.h"
#include "watched-call.h"

struct session {
  CK_SESSION_HANDLE handle;
  CK_SLOT_ID slot;
  /* the last Init with a key that succeeded, or 0 */
  enum call_id init;
  CK_MECHANISM_TYPE mechanism;
  CK_OBJECT_HANDLE key;
};

/* Takes note of a call that has succeeded. Returns whether a session or login changed. */
bool sessions_note(enum call_id id, const CK_ULONG *words);

bool sessions_find(CK_SESSION_HANDLE handle, struct session *into);

CK_ULONG sessions_count(CK_SLOT_ID slot);

/* Finds the session with the lowest handle above that of `session`, which may be all zeros. */
bool sessions_next(struct session *session);

/* Marks a token's login as ended by Keyspan, until the next login or the last close. */
void sessions_lose_login(CK_SLOT_ID slot);
bool sessions_have_lost_login(CK_SLOT_ID slot);

/* Writes the tokens that the program has used, with their numbers of sessions and their logins. */
void sessions_put_tokens(struct buffer *to);

#endif
