#include "instances.h"
#include <pthread.h>
#include <string.h>
#include "link.h"
#include "sessions.h"

/* held during C_Initialize and C_Finalize */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
/* an instance may be initialized several times, and then needs as many calls of C_Finalize */
static unsigned uses[VARIANTS], all_uses;

static void forget_sessions(void) {
  for (struct session one = {0}; sessions_next(&one);) {
    if (is_of_current_instance(one.handle)) sessions_note(CALL_C_CloseSession, &one.handle);
  }
  link_note_sessions();
}

static CK_RV call_unseen(const struct watched_call *call) {
  library_enter();
  CK_RV rv = call_with(call->function, call->words);
  library_leave();
  return rv;
}

/* Only the first C_Initialize and the last C_Finalize reach the modules behind the instances. */
static CK_RV count_use(unsigned variant, struct watched_call *call) {
  bool begins = call->id == CALL_C_Initialize;
  pthread_mutex_lock(&mutex);
  bool ends_use = !begins && uses[variant] > 0, is_shared = all_uses > ends_use;
  CK_RV rv = is_shared ? call_unseen(call) : forward(call);
  if (rv == CKR_OK && begins) {
    uses[variant]++;
    all_uses++;
  } else if (rv == CKR_OK && ends_use) {
    all_uses--;
    if (--uses[variant] == 0 && is_shared) forget_sessions();
  }
  pthread_mutex_unlock(&mutex);
  return rv;
}

static CK_RV open_session(struct watched_call *call, CK_ULONG *words) {
  CK_SESSION_HANDLE *result = (CK_SESSION_HANDLE *)words[4], session = 0;
  if (result != NULL) words[4] = (CK_ULONG)&session;
  CK_RV rv = forward(call);
  if (session != 0) *result = session ^ current_tag;
  return rv;
}

static CK_RV forward_tagged(unsigned variant, struct watched_call call) {
  CK_ULONG words[WORDS_MAX];
  call.words = memcpy(words, call.words, sizeof words);
  if (CALL_FORMATS[call.id].in_session) words[0] ^= current_tag;
  if (call.id == CALL_C_Initialize || call.id == CALL_C_Finalize) return count_use(variant, &call);
  return call.id == CALL_C_OpenSession ? open_session(&call, words) : forward(&call);
}

CK_RV instance_forward(unsigned variant, enum position position, struct watched_call *call) {
  if (CALL_FORMATS[call->id].in_session && find_tag(call->words[0]) != 0) {
    /* the proxy has no handle that is so large */
    CK_RV rv = call_with(call->function, call->words);
    if (rv == CKR_OK) link_note_unwatched();
    return rv;
  }
  /* this may be a signal handler's call */
  CK_ULONG interrupted = current_tag;
  current_tag = make_tag(variant);
  call->function = library_routes.at[position];
  CK_RV rv = forward_tagged(variant, *call);
  current_tag = interrupted;
  return rv;
}

/* A child must initialize each instance again. */
static void in_child(void) {
  pthread_mutex_init(&mutex, NULL);
  memset(uses, 0, sizeof uses);
  all_uses = 0;
}
__attribute__((constructor)) static void guard_forks(void) { pthread_atfork(NULL, NULL, in_child); }
