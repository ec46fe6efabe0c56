#include "inits.h"
#include <stdlib.h>
#include "connection.h"
#include "mechanism.h"

#define KNOWN_INITS 64
/* The daemon refuses the direct route while somebody traces, so a refusal is not for ever. */
#define ASK_AGAIN_AFTER 256

struct known_init {
  unsigned long connection;
  CK_SLOT_ID slot;
  enum operation operation;
  CK_MECHANISM_TYPE mechanism;
  CK_OBJECT_HANDLE key;
  /* in the strict dialect, the parts of the parameter that decide whether the Init succeeds */
  CK_ULONG shape;
  /* how often this Init has been repeated, and whether its operations may bypass the daemon */
  unsigned uses;
  enum { UNDECIDED, DIRECT, REFUSED } route;
};

/* When the list is full, a new entry replaces the oldest. */
static struct known_init known_inits[KNOWN_INITS];
static size_t inits_added;

static struct known_init describe_init(const struct request *request,
                                       const struct session *session) {
  const CK_MECHANISM *mechanism = request->values.arguments[1].data;
  CK_OBJECT_HANDLE key = request->operation == DIGEST ? 0 : request->values.arguments[2].number;
  CK_ULONG shape = connection_is_strict() ? hash_parameter_shape(mechanism) : 0;
  return (struct known_init){session->connection,
                             session->slot,
                             request->operation,
                             mechanism->mechanism,
                             key,
                             shape,
                             0,
                             UNDECIDED};
}

static bool is_same(const struct known_init *a, const struct known_init *b) {
  return a->connection == b->connection && a->slot == b->slot && a->operation == b->operation &&
         a->mechanism == b->mechanism && a->key == b->key && a->shape == b->shape;
}

/* Returns NULL if the Init is not known. */
static struct known_init *find_known(const struct known_init *init) {
  for (size_t i = 0; i < KNOWN_INITS && i < inits_added; i++) {
    if (is_same(known_inits + i, init)) return known_inits + i;
  }
  return NULL;
}

void remember_init(const struct request *request, const struct session *session) {
  struct known_init init = describe_init(request, session);
  if (find_known(&init) == NULL) known_inits[inits_added++ % KNOWN_INITS] = init;
}

void forget_inits(void) {
  pthread_mutex_lock(&module_lock);
  inits_added = 0;
  pthread_mutex_unlock(&module_lock);
}

void forget_direct(void) {
  for (size_t i = 0; i < KNOWN_INITS; i++) {
    known_inits[i].uses = 0;
    known_inits[i].route = UNDECIDED;
  }
}

/* Holds back an Init that is known to succeed, if no operation is active. Needs the lock. */
static bool hold_init(const struct request *request, struct session *session, bool *is_frequent) {
  const CK_MECHANISM *mechanism = request->values.arguments[1].data;
  bool is_strict = connection_is_strict();
  if (session->states[request->operation] != IDLE) return false;
  /* the options of a held Init have no room for notes */
  if (request->notes != 0) return false;
  if (is_strict ? !session->is_idle : is_chosen_by_hsm(mechanism)) return false;
  struct known_init init = describe_init(request, session);
  struct known_init *known = find_known(&init);
  if (known == NULL) return false;
  /* an Init that is held cannot fail at once, which only frequent ones are worth */
  if (is_strict && known->uses + 1 < DIRECT_AFTER) {
    known->uses++;
    return false;
  }
  struct buffer *held = malloc(sizeof *held);
  if (held == NULL) return false;
  buffer_begin(held);
  size_t reply_max;
  uint32_t code = connection_next_code();
  if (request_put(held, request, code, session->remote, true, &reply_max) != CKR_OK) {
    buffer_free(held);
    return false;
  }
  session->held[request->operation] = held;
  session->held_codes[request->operation] = code;
  session->states[request->operation] = HELD;
  session->is_idle = false;
  /* closing the last session logs the user out, which the HSM may not know yet */
  session->is_direct[request->operation] = known->route == DIRECT && session->user != 0;
  bool is_due = ++known->uses % ASK_AGAIN_AFTER == DIRECT_AFTER;
  *is_frequent = is_due && known->route != DIRECT && init.key != 0;
  return true;
}

void set_init_route(const struct request *request, bool is_direct) {
  pthread_mutex_lock(&module_lock);
  const struct session *session = session_find(request->values.arguments[0].number);
  if (session != NULL) {
    struct known_init init = describe_init(request, session);
    struct known_init *known = find_known(&init);
    if (known != NULL) known->route = is_direct ? DIRECT : REFUSED;
  }
  pthread_mutex_unlock(&module_lock);
}

bool answer_init(const struct request *request, CK_RV *rv, bool *is_frequent) {
  bool is_answered = false;
  *rv = CKR_OK;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(request->values.arguments[0].number);
  /* state from a lost connection, or from the parent process, is no longer valid */
  if (session == NULL || session->connection != connection_current()) {
    pthread_mutex_unlock(&module_lock);
    return false;
  }
  if (session->states[request->operation] == HELD && !connection_is_strict()) {
    is_answered = true;
    if (request->values.arguments[1].data == NULL) {
      session_drop(session, request->operation);
      session->states[request->operation] = IDLE;
    } else {
      *rv = CKR_OPERATION_ACTIVE;
    }
  } else if (request->values.arguments[1].data != NULL) {
    is_answered = hold_init(request, session, is_frequent);
  }
  pthread_mutex_unlock(&module_lock);
  return is_answered;
}
