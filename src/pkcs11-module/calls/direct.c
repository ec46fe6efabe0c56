#include "direct.h"
#include <string.h>
#include "call.h"
#include "inits.h"
#include "line.h"
#include "peer.h"

static struct line *direct;
static char direct_ticket[TICKET_CHARS];
/*
 * The slot of the direct connection. There is only one, with the ticket of one login, because
 * applications rarely use several tokens at the same time.
 */
static CK_SLOT_ID direct_slot;

void direct_end(void) {
  if (direct != NULL) line_drop(direct);
  direct = NULL;
}

void direct_forked(void) {
  if (direct != NULL) line_leave(direct);
  direct = NULL;
}

/* Makes sure that the direct connection uses this ticket, connecting if needed. */
static bool open_direct(CK_SLOT_ID slot, char *path, const char *ticket) {
  for (size_t i = DIRECT_PATH_BYTES; i > 0 && path[i - 1] == ' '; i--) path[i - 1] = '\0';
  pthread_mutex_lock(&module_lock);
  bool is_open = direct != NULL && memcmp(direct_ticket, ticket, TICKET_CHARS) == 0;
  pthread_mutex_unlock(&module_lock);
  if (is_open) return true;
  struct line *made = line_open(peer_connect_hsm(path, ticket, TICKET_CHARS), DIRECT_TIMEOUT_MS);
  if (made == NULL) return false;
  pthread_mutex_lock(&module_lock);
  direct_end();
  direct = made;
  direct_slot = slot;
  memcpy(direct_ticket, ticket, TICKET_CHARS);
  pthread_mutex_unlock(&module_lock);
  return true;
}

bool direct_ask(const struct request *init) {
  CK_SESSION_HANDLE handle = init->values.arguments[0].number;
  const CK_MECHANISM *mechanism = init->values.arguments[1].data;
  char path[DIRECT_PATH_BYTES + 1], ticket[TICKET_CHARS];
  path[DIRECT_PATH_BYTES] = '\0';
  pthread_mutex_lock(&module_lock);
  const struct session *session = session_find(handle);
  CK_SLOT_ID slot = session == NULL ? 0 : session->slot;
  bool is_free = session != NULL && (direct == NULL || direct_slot == slot);
  pthread_mutex_unlock(&module_lock);
  if (!is_free) return false;
  CK_RV rv = call(CALL_C_DirectUse, handle, (CK_ULONG)init->id, mechanism->mechanism,
                  init->values.arguments[2].number, path, ticket);
  return rv == CKR_OK && open_direct(slot, path, ticket);
}

static bool is_whole(const struct request *request) {
  const struct argument *data = request->values.arguments + 1;
  switch (request->id) {
    case CALL_C_Encrypt:
    case CALL_C_Decrypt:
    case CALL_C_Sign:
    case CALL_C_Verify:
      /* without an output buffer, the application only wants the length */
      return data->number <= DIRECT_DATA_MAX && data[1].data != NULL;
    default:
      return false;
  }
}

/*
 * Takes the Init that is held for this call, and the direct connection. Returns NULL if the call
 * cannot go directly to the HSM.
 */
static struct buffer *take_init(const struct request *request, struct line **line,
                                CK_ULONG *remote) {
  struct buffer *init = NULL;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(request->values.arguments[0].number);
  bool is_direct = session != NULL && session->states[request->operation] == HELD &&
                   session->is_direct[request->operation];
  /* if the direct connection is busy, the daemon finds an idle HSM instead */
  if (is_direct && direct != NULL && line_enter(direct)) {
    init = session->held[request->operation];
    session->held[request->operation] = NULL;
    *line = direct;
    *remote = session->remote;
  }
  pthread_mutex_unlock(&module_lock);
  return init;
}

/* Finishes the operation, or puts the Init back so that it can be sent to the daemon. */
static void settle(const struct request *request, struct buffer *init, bool is_done) {
  enum operation operation = request->operation;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(request->values.arguments[0].number);
  bool is_waiting = session != NULL && session->states[operation] == HELD;
  if (is_waiting && is_done) session->states[operation] = IDLE;
  if (is_waiting && !is_done) {
    session_drop(session, operation);
    session->held[operation] = init;
    session->is_direct[operation] = false;
    init = NULL;
  }
  if (!is_done) forget_direct();
  if (direct != NULL && line_is_broken(direct)) direct_end();
  pthread_mutex_unlock(&module_lock);
  buffer_free(init);
}

bool direct_call(struct request *request) {
  struct line *line;
  CK_ULONG remote;
  if (!is_whole(request)) return false;
  struct buffer *init = take_init(request, &line, &remote);
  if (init == NULL) return false;
  bool is_done = request_exchange(line, request, remote, init, 0) == CKR_OK;
  is_done = is_done && request->values.is_complete;
  request->values.is_complete = true;
  settle(request, init, is_done);
  line_release(line);
  return is_done;
}
