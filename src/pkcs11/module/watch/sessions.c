#include "sessions.h"
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define CKU_CONTEXT_SPECIFIC 2
#define NOBODY CK_UNAVAILABLE_INFORMATION

struct token {
  CK_SLOT_ID slot;
  CK_UTF8CHAR label[32], serial[16];
  CK_ULONG sessions, user;
  bool has_lost_login;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
/* sorted by handle */
static struct session *sessions;
static struct token *tokens;
static size_t session_count, token_count;

static void lock(void) { pthread_mutex_lock(&mutex); }
static void unlock(void) { pthread_mutex_unlock(&mutex); }

__attribute__((constructor)) static void guard_forks(void) { pthread_atfork(lock, unlock, unlock); }

static void forget_all(void) {
  free(sessions);
  free(tokens);
  sessions = NULL;
  tokens = NULL;
  session_count = token_count = 0;
}

/* A signal handler may call exit while its thread has the lock. */
__attribute__((destructor)) static void unload(void) {
  if (pthread_mutex_trylock(&mutex) != 0) return;
  forget_all();
  unlock();
}

/* The position of the first session whose handle is not below this one. */
static size_t locate(CK_SESSION_HANDLE handle) {
  size_t low = 0, high = session_count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (sessions[middle].handle < handle) low = middle + 1;
    else high = middle;
  }
  return low;
}

static struct session *find_session(CK_SESSION_HANDLE handle) {
  size_t at = locate(handle);
  return at < session_count && sessions[at].handle == handle ? sessions + at : NULL;
}

static struct token *find_token(CK_SLOT_ID slot) {
  for (size_t i = 0; i < token_count; i++) {
    if (tokens[i].slot == slot) return tokens + i;
  }
  return NULL;
}

static struct token *add_token(CK_SLOT_ID slot, const CK_TOKEN_INFO *info) {
  struct token *grown = realloc(tokens, (token_count + 1) * sizeof *tokens);
  if (grown == NULL) return NULL;
  tokens = grown;
  struct token *token = tokens + token_count++;
  *token = (struct token){.slot = slot, .user = NOBODY};
  memcpy(token->label, info->label, sizeof token->label);
  memcpy(token->serial, info->serialNumber, sizeof token->serial);
  return token;
}

static void add_session(CK_SLOT_ID slot, CK_SESSION_HANDLE handle) {
  CK_TOKEN_INFO info = {0};
  lock();
  if (find_token(slot) == NULL) {
    unlock();
    real.C_GetTokenInfo(slot, &info);
    lock();
  }
  struct token *token = find_token(slot);
  if (token == NULL) token = add_token(slot, &info);
  struct session *grown = token ? realloc(sessions, (session_count + 1) * sizeof *sessions) : NULL;
  if (grown != NULL) {
    sessions = grown;
    size_t at = locate(handle);
    memmove(sessions + at + 1, sessions + at, (session_count++ - at) * sizeof *sessions);
    sessions[at] = (struct session){.handle = handle, .slot = slot};
    token->sessions++;
  }
  unlock();
}

static void set_user(struct token *token, CK_ULONG user) {
  token->user = user;
  token->has_lost_login = false;
}

static void remove_session(struct session *session) {
  struct token *token = find_token(session->slot);
  if (token != NULL && --token->sessions == 0) set_user(token, NOBODY);
  memmove(session, session + 1, (size_t)(sessions + --session_count - session) * sizeof *session);
}

/* A token that is initialized again gets another label. */
static void remove_token(CK_SLOT_ID slot, bool keeps_label) {
  for (size_t i = session_count; i-- > 0;) {
    bool ends =
        sessions[i].slot == slot && (!keeps_label || is_of_current_instance(sessions[i].handle));
    if (ends) remove_session(sessions + i);
  }
  struct token *token = find_token(slot);
  if (token != NULL && !keeps_label) *token = tokens[--token_count];
}

static void change_session(enum call_id id, const CK_ULONG *words) {
  struct session *session = find_session(words[0]);
  if (session == NULL) return;
  if (id == CALL_C_CloseSession) {
    remove_session(session);
  } else if (id == CALL_C_Login || id == CALL_C_Logout) {
    struct token *token = find_token(session->slot);
    if (token != NULL) set_user(token, id == CALL_C_Login ? words[1] : NOBODY);
  } else {
    session->init = id;
    session->mechanism = ((const CK_MECHANISM *)words[1])->mechanism;
    session->key = words[2];
  }
}

bool sessions_note(enum call_id id, const CK_ULONG *words) {
  if (id == CALL_C_LoginUser) id = CALL_C_Login;
  switch (id) {
    case CALL_C_Initialize:
    case CALL_C_Finalize:
      lock();
      forget_all();
      unlock();
      return true;
    case CALL_C_OpenSession:
      add_session(words[0], *(const CK_SESSION_HANDLE *)words[4]);
      return true;
    case CALL_C_CloseAllSessions:
    case CALL_C_InitToken2:
      lock();
      remove_token(words[0], id == CALL_C_CloseAllSessions);
      unlock();
      return true;
    case CALL_C_Login:
    case CALL_C_Logout:
    case CALL_C_CloseSession:
      if (id == CALL_C_Login && words[1] == CKU_CONTEXT_SPECIFIC) return false;
      lock();
      change_session(id, words);
      unlock();
      return true;
    case CALL_C_EncryptInit:
    case CALL_C_DecryptInit:
    case CALL_C_SignInit:
    case CALL_C_VerifyInit:
    case CALL_C_VerifySignatureInit:
    case CALL_C_MessageEncryptInit:
    case CALL_C_MessageDecryptInit:
    case CALL_C_MessageSignInit:
    case CALL_C_MessageVerifyInit:
      if (words[1] == 0) return false;
      lock();
      change_session(id, words);
      unlock();
      return false;
    default:
      return false;
  }
}

bool sessions_find(CK_SESSION_HANDLE handle, struct session *into) {
  lock();
  const struct session *session = find_session(handle);
  if (session != NULL) *into = *session;
  unlock();
  return session != NULL;
}

CK_ULONG sessions_count(CK_SLOT_ID slot) {
  lock();
  const struct token *token = find_token(slot);
  CK_ULONG count = token == NULL ? 0 : token->sessions;
  unlock();
  return count;
}

bool sessions_next(struct session *session) {
  lock();
  size_t at = locate(session->handle + 1);
  bool is_found = at < session_count;
  if (is_found) *session = sessions[at];
  unlock();
  return is_found;
}

void sessions_lose_login(CK_SLOT_ID slot) {
  lock();
  struct token *token = find_token(slot);
  if (token != NULL) {
    token->user = NOBODY;
    token->has_lost_login = true;
  }
  unlock();
}

bool sessions_have_lost_login(CK_SLOT_ID slot) {
  lock();
  const struct token *token = find_token(slot);
  bool is_lost = token != NULL && token->has_lost_login;
  unlock();
  return is_lost;
}

void sessions_put_tokens(struct buffer *to) {
  lock();
  put_u32(to, (uint32_t)token_count);
  for (size_t i = 0; i < token_count; i++) {
    put_ulong(to, tokens[i].slot);
    put_array(to, tokens[i].label, sizeof tokens[i].label);
    put_array(to, tokens[i].serial, sizeof tokens[i].serial);
    put_ulong(to, tokens[i].sessions);
    put_ulong(to, tokens[i].user);
  }
  unlock();
}
