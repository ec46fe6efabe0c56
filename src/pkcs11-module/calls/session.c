#include "session.h"
#include <stdlib.h>
#include <string.h>

/* The low bits of a handle are the index in the session table. The other bits are a use counter. */
#define PLACE_BITS 20
#define FIRST_COUNT 16

static struct session *sessions;
static CK_ULONG capacity;
static CK_ULONG uses;

struct session *session_find(CK_SESSION_HANDLE handle) {
  CK_ULONG place = handle & ((1UL << PLACE_BITS) - 1);
  if (handle == 0 || place >= capacity || sessions[place].handle != handle) return NULL;
  return sessions + place;
}

static struct session *free_place(void) {
  for (CK_ULONG i = 0; i < capacity; i++) {
    if (sessions[i].handle == 0) return sessions + i;
  }
  CK_ULONG count = capacity == 0 ? FIRST_COUNT : 2 * capacity;
  if (count > 1UL << PLACE_BITS) return NULL;
  struct session *grown = realloc(sessions, count * sizeof *grown);
  if (grown == NULL) return NULL;
  memset(grown + capacity, 0, (count - capacity) * sizeof *grown);
  struct session *found = grown + capacity;
  sessions = grown;
  capacity = count;
  return found;
}

struct session *session_add(CK_SLOT_ID slot, CK_FLAGS flags) {
  struct session *session = free_place();
  if (session == NULL) return NULL;
  memset(session, 0, sizeof *session);
  for (CK_ULONG i = 0; i < capacity; i++) {
    if (sessions[i].handle == 0 || sessions[i].slot != slot) continue;
    session->user = sessions[i].user;
    session->user_line = sessions[i].user_line;
    break;
  }
  session->slot = slot;
  session->flags = flags;
  session->handle = ++uses << PLACE_BITS | (CK_ULONG)(session - sessions);
  return session;
}

void session_drop(struct session *session, enum operation operation) {
  buffer_free(session->held[operation]);
  session->held[operation] = NULL;
}

static void drop_all(struct session *session) {
  for (int i = 0; i < OPERATIONS; i++) {
    session_drop(session, (enum operation)i);
    session->states[i] = IDLE;
  }
}

void session_remove(struct session *session) {
  drop_all(session);
  session->handle = 0;
}

void session_remove_all(CK_SLOT_ID slot, bool every) {
  for (CK_ULONG i = 0; i < capacity; i++) {
    bool is_meant = every || sessions[i].slot == slot;
    if (sessions[i].handle != 0 && is_meant) session_remove(sessions + i);
  }
  if (!every) return;
  free(sessions);
  sessions = NULL;
  capacity = 0;
}

void session_opened(struct session *session, unsigned long line, CK_ULONG remote) {
  drop_all(session);
  session->line = line;
  session->remote = remote;
}

void session_logged(CK_SLOT_ID slot, CK_ULONG user, unsigned long line) {
  for (CK_ULONG i = 0; i < capacity; i++) {
    struct session *one = sessions + i;
    if (one->handle == 0 || one->slot != slot) continue;
    one->user = user;
    one->user_line = line;
    /* a logout cancels all operations */
    if (user == 0) drop_all(one);
  }
}

bool session_lost_login(const struct session *session, unsigned long line) {
  return session->user != 0 && session->user_line != line;
}
