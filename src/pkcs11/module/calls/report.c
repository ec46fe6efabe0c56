#include "report.h"
#include <stdatomic.h>
#include <string.h>
#include "connection.h"

/* While nobody traces, only one in this many successful calls is reported. */
#define SKIPPED 256
#define NO_MECHANISM ((CK_ULONG) - 1)

static atomic_int left_to_skip;

static void report(enum call_id id, CK_RV rv, CK_MECHANISM_TYPE mechanism) {
  /* there must be no connection outside C_Initialize and C_Finalize */
  if (rv == CKR_CRYPTOKI_NOT_INITIALIZED) return;
  if (rv == CKR_OK && left_to_skip-- > 0) return;
  CK_ULONG is_traced = 0;
  struct request request = {.id = CALL_C_LocalAnswer, .operation = NO_OPERATION};
  request.values.format = &CALL_FORMATS[request.id];
  request.values.arguments[0].number = id;
  request.values.arguments[1].number = rv;
  request.values.arguments[2].number = mechanism;
  request.values.results[0] = &is_traced;
  struct connection *connection = connection_take();
  if (connection != NULL) {
    request_exchange(connection, &request, 0, NULL, 0);
    connection_release(connection);
  }
  left_to_skip = is_traced ? 0 : SKIPPED;
}

CK_RV report_answer(enum call_id id, CK_RV rv) {
  report(id, rv, NO_MECHANISM);
  return rv;
}

CK_RV report_refusal(const struct request *request, CK_RV rv) {
  bool has_mechanism = strncmp(request->values.format->request, "uM", 2) == 0;
  const CK_MECHANISM *mechanism = has_mechanism ? request->values.arguments[1].data : NULL;
  report(request->id, rv, mechanism == NULL ? NO_MECHANISM : mechanism->mechanism);
  return rv;
}

void report_finalize(void) {
  if (connection_current() == 0) return;
  struct request request = {.id = CALL_C_Finalize, .operation = NO_OPERATION};
  request.values.format = &CALL_FORMATS[request.id];
  struct buffer message;
  size_t reply_max;
  buffer_begin(&message);
  if (request_put(&message, &request, connection_next_code(), 0, true, &reply_max) == CKR_OK) {
    connection_send_last(&message);
  }
  buffer_end(&message);
  left_to_skip = 0;
}
