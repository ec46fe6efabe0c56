#include "session.h"
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include "tables.h"

/* The low bits of a handle are the index in the session table. The other bits are a use counter. */
#define INDEX_BITS 20
#define FIRST_COUNT 16
/* A child's `user_connection` for its parent's login, before and after the child's C_Initialize. */
#define PARENTS_CONNECTION ULONG_MAX
#define DISOWNED_CONNECTION (ULONG_MAX - 1)

static struct session *sessions;
static CK_ULONG capacity;
static CK_ULONG uses;
static unsigned long login_doubts;

struct session *session_find(CK_SESSION_HANDLE handle) {
  CK_ULONG index = handle & ((1UL << INDEX_BITS) - 1);
  if (handle == 0 || index >= capacity || sessions[index].handle != handle) return NULL;
  return sessions + index;
}

struct session *session_next(CK_ULONG *index) {
  while (*index < capacity) {
    struct session *session = sessions + (*index)++;
    if (session->handle != 0) return session;
  }
  return NULL;
}

static struct session *find_free_entry(void) {
  for (CK_ULONG i = 0; i < capacity; i++) {
    if (sessions[i].handle == 0) return sessions + i;
  }
  CK_ULONG count = capacity == 0 ? FIRST_COUNT : 2 * capacity;
  if (count > 1UL << INDEX_BITS) return NULL;
  struct session *grown = realloc(sessions, count * sizeof *grown);
  if (grown == NULL) return NULL;
  memset(grown + capacity, 0, (count - capacity) * sizeof *grown);
  struct session *found = grown + capacity;
  sessions = grown;
  capacity = count;
  return found;
}

struct session *session_add(CK_SLOT_ID slot, CK_FLAGS flags) {
  struct session *session = find_free_entry();
  if (session == NULL) return NULL;
  memset(session, 0, sizeof *session);
  for (CK_ULONG i = 0; i < capacity; i++) {
    if (sessions[i].handle == 0 || sessions[i].slot != slot) continue;
    session->user = sessions[i].user;
    session->user_connection = sessions[i].user_connection;
    break;
  }
  session->slot = slot;
  session->flags = flags;
  session->handle = ++uses << INDEX_BITS | (CK_ULONG)(session - sessions);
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

void session_opened(struct session *session, unsigned long connection, CK_ULONG remote) {
  drop_all(session);
  session->notes = 0;
  session->is_idle = true;
  session->is_sending = false;
  session->connection = connection;
  session->remote = remote;
}

void session_set_login(CK_SLOT_ID slot, CK_ULONG user, unsigned long connection) {
  for (CK_ULONG i = 0; i < capacity; i++) {
    struct session *one = sessions + i;
    if (one->handle == 0 || one->slot != slot) continue;
    one->user = user;
    one->user_connection = connection;
    /* a logout cancels all operations */
    if (user == 0) drop_all(one);
  }
}

static bool may_have_operation(const struct session *session) {
  for (int i = 0; i < OPERATIONS; i++) {
    if (session->states[i] != IDLE) return true;
  }
  return !session->is_idle;
}

void session_forked(void) {
  struct session *session;
  for (CK_ULONG index = 0; (session = session_next(&index)) != NULL;) {
    session->notes |= NOTE_INHERITED;
    if (may_have_operation(session)) session->notes |= NOTE_PARENTS_OPERATION;
    if (session->user != 0 && session->user_connection != DISOWNED_CONNECTION) {
      session->user_connection = PARENTS_CONNECTION;
    }
  }
}

void session_disown_logins(void) {
  struct session *session;
  for (CK_ULONG index = 0; (session = session_next(&index)) != NULL;) {
    if (session->user_connection == PARENTS_CONNECTION) {
      session->user_connection = DISOWNED_CONNECTION;
    }
  }
}

uint32_t session_get_notes(const struct session *session) {
  bool has_parents_login = session->user_connection == PARENTS_CONNECTION;
  return session->notes | (has_parents_login ? NOTE_PARENTS_LOGIN : 0);
}

void session_doubt_logins(void) { login_doubts++; }

unsigned long session_login_doubts(void) { return login_doubts; }

bool session_lost_login(const struct session *session, unsigned long connection) {
  return session->user != 0 && session->user_connection != connection;
}
