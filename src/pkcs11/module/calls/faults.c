#include "faults.h"
#include <stdatomic.h>
#include "connection.h"
#include "request.h"
#include "socket.h"

static atomic_ulong known_connection;
static atomic_bool may_have_faults;
/* whether the last operation went directly to an HSM, which arming a fault would have prevented */
static atomic_bool is_direct;
/* when to ask again after a refusal, in 32 bits so that it is atomic everywhere; 0 for never */
static atomic_uint ask_at;

void faults_note_connection(unsigned long connection) {
  if (atomic_exchange(&known_connection, connection) != connection) may_have_faults = true;
}

void faults_note_route(bool went_directly) {
  if (is_direct != went_directly) is_direct = went_directly;
}

static bool is_refusal_old(void) {
  unsigned at = ask_at;
  return at != 0 && !is_direct && at - (unsigned)now_ms() > NO_FAULTS_TRUSTED_MS;
}

bool faults_are_armed(void) {
  if (!may_have_faults && !is_refusal_old()) return false;
  /* a question alone must not connect, least of all after C_Finalize */
  pthread_mutex_lock(&module_lock);
  bool is_connected = connection_current() != 0;
  pthread_mutex_unlock(&module_lock);
  struct connection *connection = is_connected ? connection_take() : NULL;
  if (connection == NULL) return false;
  CK_ULONG is_armed = 0;
  unsigned asked = (unsigned)now_ms();
  CK_RV rv = request_own(connection, CALL_C_HasFaults, 0, 0, &is_armed);
  connection_release(connection);
  ask_at = rv == CKR_FUNCTION_REJECTED ? (asked + NO_FAULTS_TRUSTED_MS - 1) | 1 : 0;
  may_have_faults = rv == CKR_OK;
  return rv == CKR_OK && is_armed;
}
