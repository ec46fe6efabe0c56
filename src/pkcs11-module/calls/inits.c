#include "inits.h"
#include <stdlib.h>
#include <string.h>
#include "direct.h"
#include "line.h"
#include "mechanism.h"

#define KNOWN_INITS 64

struct known_init {
  unsigned long line;
  CK_SLOT_ID slot;
  enum operation operation;
  CK_MECHANISM_TYPE mechanism;
  CK_OBJECT_HANDLE key;
  /* how often this Init has been repeated, and whether its operations may bypass the daemon */
  unsigned uses;
  enum { UNASKED, DIRECT, REFUSED } way;
};

static struct known_init known_inits[KNOWN_INITS];

static struct known_init init_of(const struct request *request, const struct session *session) {
  const CK_MECHANISM *mechanism = request->values.arguments[1].data;
  CK_OBJECT_HANDLE key = request->operation == DIGEST ? 0 : request->values.arguments[2].number;
  return (struct known_init){session->line, session->slot, request->operation,
                             mechanism->mechanism, key, 0, UNASKED};
}

static bool is_same(const struct known_init *a, const struct known_init *b) {
  return a->line == b->line && a->slot == b->slot && a->operation == b->operation &&
         a->mechanism == b->mechanism && a->key == b->key;
}

static struct known_init *place_of(const struct known_init *init) {
  CK_ULONG mixed = init->key * 31 + init->mechanism * 7 + init->operation;
  return known_inits + (mixed ^ mixed >> 17) % KNOWN_INITS;
}

void remember_init(const struct request *request, const struct session *session) {
  struct known_init init = init_of(request, session);
  struct known_init *known = place_of(&init);
  if (!is_same(known, &init)) *known = init;
}

void forget_inits(void) {
  pthread_mutex_lock(&module_lock);
  memset(known_inits, 0, sizeof known_inits);
  pthread_mutex_unlock(&module_lock);
}

void forget_direct(void) {
  for (size_t i = 0; i < KNOWN_INITS; i++) {
    known_inits[i].uses = 0;
    known_inits[i].way = UNASKED;
  }
}

/*
 * Holds back an Init that is known to succeed, if no operation is active. Sets `is_frequent` when
 * the Init has been repeated often enough to request a direct connection. The caller holds the
 * lock.
 */
static bool hold_init(const struct request *request, struct session *session, bool *is_frequent) {
  const CK_MECHANISM *mechanism = request->values.arguments[1].data;
  if (session->states[request->operation] != IDLE || is_chosen_by_hsm(mechanism)) return false;
  struct known_init init = init_of(request, session);
  struct known_init *known = place_of(&init);
  if (!is_same(known, &init)) return false;
  struct buffer *held = malloc(sizeof *held);
  if (held == NULL) return false;
  buffer_begin(held);
  size_t reply_max;
  uint32_t code = line_next_code();
  if (request_put(held, request, code, session->remote, true, &reply_max) != CKR_OK) {
    buffer_free(held);
    return false;
  }
  session->held[request->operation] = held;
  session->held_codes[request->operation] = code;
  session->states[request->operation] = HELD;
  /* closing the last session logs the user out, which the HSM may not know yet */
  session->is_direct[request->operation] = known->way == DIRECT && session->user != 0;
  *is_frequent = ++known->uses == DIRECT_AFTER && known->way == UNASKED && init.key != 0;
  return true;
}

/* Requests a direct HSM connection for later operations. */
static void ask_direct(const struct request *request) {
  bool is_direct = direct_ask(request);
  pthread_mutex_lock(&module_lock);
  const struct session *session = session_find(request->values.arguments[0].number);
  if (session != NULL) {
    struct known_init init = init_of(request, session);
    struct known_init *known = place_of(&init);
    if (is_same(known, &init)) known->way = is_direct ? DIRECT : REFUSED;
  }
  pthread_mutex_unlock(&module_lock);
}

bool answer_init(const struct request *request, CK_RV *rv) {
  bool is_answered = false, is_frequent = false;
  *rv = CKR_OK;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(request->values.arguments[0].number);
  /* state from a lost connection, or from the parent process, is no longer valid */
  if (session == NULL || session->line != line_current()) {
    pthread_mutex_unlock(&module_lock);
    return false;
  }
  if (session->states[request->operation] == HELD) {
    is_answered = true;
    if (request->values.arguments[1].data == NULL) {
      session_drop(session, request->operation);
      session->states[request->operation] = IDLE;
    } else {
      *rv = CKR_OPERATION_ACTIVE;
    }
  } else if (request->values.arguments[1].data != NULL) {
    is_answered = hold_init(request, session, &is_frequent);
  }
  pthread_mutex_unlock(&module_lock);
  if (is_frequent) ask_direct(request);
  return is_answered;
}
