#include "direct.h"
#include <string.h>
#include "inits.h"
#include "connection.h"
#include "peer.h"

static struct connection *direct;
static char direct_ticket[TICKET_CHARS];
/*
 * The slot of the direct connection. There is only one, with the ticket of one login, because
 * applications rarely use several tokens at the same time.
 */
static CK_SLOT_ID direct_slot;

void direct_end(void) {
  if (direct != NULL) connection_drop(direct);
  direct = NULL;
}

void direct_forked(void) {
  if (direct != NULL) connection_leave(direct);
  direct = NULL;
}

bool direct_open(CK_SLOT_ID slot, char *path, const char *ticket) {
  for (size_t i = DIRECT_PATH_BYTES; i > 0 && path[i - 1] == ' '; i--) path[i - 1] = '\0';
  pthread_mutex_lock(&module_lock);
  bool is_open = direct != NULL && memcmp(direct_ticket, ticket, TICKET_CHARS) == 0;
  pthread_mutex_unlock(&module_lock);
  if (is_open) return true;
  struct connection *made =
      connection_open(peer_connect_hsm(path, ticket, TICKET_CHARS), DIRECT_TIMEOUT_MS);
  if (made == NULL) return false;
  pthread_mutex_lock(&module_lock);
  direct_end();
  direct = made;
  direct_slot = slot;
  memcpy(direct_ticket, ticket, TICKET_CHARS);
  pthread_mutex_unlock(&module_lock);
  return true;
}

bool direct_is_available(CK_SESSION_HANDLE handle, CK_SLOT_ID *slot) {
  pthread_mutex_lock(&module_lock);
  const struct session *session = session_find(handle);
  *slot = session == NULL ? 0 : session->slot;
  bool is_available = session != NULL && (direct == NULL || direct_slot == *slot);
  pthread_mutex_unlock(&module_lock);
  return is_available;
}

static bool is_single_part(const struct request *request) {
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
static struct buffer *take_init(const struct request *request, struct connection **connection,
                                CK_ULONG *remote) {
  struct buffer *init = NULL;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(request->values.arguments[0].number);
  bool is_direct = session != NULL && session->states[request->operation] == HELD &&
                   session->is_direct[request->operation];
  /* if the direct connection is busy, the daemon finds an idle HSM instead */
  if (is_direct && direct != NULL && connection_enter(direct)) {
    init = session->held[request->operation];
    session->held[request->operation] = NULL;
    *connection = direct;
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
  if (is_waiting && is_done) {
    session->states[operation] = IDLE;
    session->is_idle = true;
  }
  if (is_waiting && !is_done) {
    session_drop(session, operation);
    session->held[operation] = init;
    session->is_direct[operation] = false;
    init = NULL;
  }
  if (!is_done) forget_direct();
  if (direct != NULL && connection_is_broken(direct)) direct_end();
  pthread_mutex_unlock(&module_lock);
  buffer_free(init);
}

bool direct_call(struct request *request) {
  struct connection *connection;
  CK_ULONG remote;
  if (!is_single_part(request)) return false;
  struct buffer *init = take_init(request, &connection, &remote);
  if (init == NULL) return false;
  CK_RV rv = request_exchange(connection, request, remote, init, 0);
  /* the HSM may have crashed because of this call, unlike one that was gone before it was sent */
  if (rv == CKR_DEVICE_ERROR) request_mark_unanswered(init);
  bool is_done = rv == CKR_OK && request->values.is_complete;
  request->values.is_complete = true;
  settle(request, init, is_done);
  connection_release(connection);
  return is_done;
}
