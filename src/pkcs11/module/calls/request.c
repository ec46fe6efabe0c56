#include "request.h"
#include <string.h>
#include "connection.h"

/* the maximum size of a reply, not counting output buffers */
#define REPLY_BYTES 4096
/* the option byte of a message that is answered only if it fails */
#define QUIET 1
#define OPTION_OFFSET 12

CK_RV request_put(struct buffer *to, const struct request *request, uint32_t code, CK_ULONG remote,
                  bool is_quiet, size_t *reply_max) {
  const struct call_format *format = request->values.format;
  struct values values = request->values;
  if (format->in_session) values.arguments[0].number = remote;
  to->keeps_mistakes = request->is_strict;
  put_u32(to, code);
  put_u32(to, 0);
  put_u32(to, 0);
  if (is_quiet) put_u8(to, QUIET);
  else if (request->notes != 0) put_u32(to, request->notes);
  size_t body = to->length;
  put_u32(to, request->id);
  put_array(to, format->request, strlen(format->request));
  *reply_max = REPLY_BYTES;
  CK_RV rv = put_arguments(to, &values, reply_max);
  if (*reply_max > BODY_MAX) *reply_max = BODY_MAX;
  if (rv != CKR_OK) return rv;
  set_u32(to->bytes + 4, (uint32_t)(body - OPTION_OFFSET));
  set_u32(to->bytes + 8, (uint32_t)(to->length - body));
  return CKR_OK;
}

/* Reads the reply. A reply that does not match this call closes the connection. */
static CK_RV get_reply(struct connection *connection, const struct buffer *reply,
                       struct request *request) {
  struct reader from = {reply->bytes, reply->bytes + reply->length, false};
  uint32_t id = get_u32(&from);
  const char *expected = id == 0 ? "u" : request->values.format->reply;
  size_t count;
  const unsigned char *signature = get_array(&from, &count);
  bool is_expected = (id == 0 || id == request->id) && signature != NULL &&
                     count == strlen(expected) && memcmp(signature, expected, count) == 0;
  CK_RV rv = CKR_OK;
  if (is_expected) rv = id == 0 ? get_ulong(&from) : get_results(&from, &request->values);
  bool is_code = rv <= UINT32_MAX && (id != 0 || rv != CKR_OK);
  if (is_expected && !from.is_bad && is_code) return rv;
  connection_break(connection);
  return CKR_DEVICE_ERROR;
}

CK_RV request_exchange(struct connection *connection, struct request *request, CK_ULONG remote,
                       const struct buffer *init, uint32_t init_code) {
  struct buffer message;
  struct exchange exchange;
  buffer_begin(&message);
  buffer_begin(&exchange.reply);
  exchange.code = connection_code(connection);
  exchange.init_code = init_code;
  exchange.is_generation =
      request->id == CALL_C_GenerateKey || request->id == CALL_C_GenerateKeyPair;
  CK_RV rv = request_put(&message, request, exchange.code, remote, false, &exchange.reply_max);
  if (rv != CKR_OK && init_code != 0) request_send_init(connection, remote, init, init_code);
  request->is_sent = rv == CKR_OK;
  if (rv == CKR_OK) rv = connection_exchange(connection, &exchange, init, &message);
  if (rv == CKR_OK) {
    /* if the Init failed, the daemon has rejected the call too */
    rv = exchange.init_rv != CKR_OK ? exchange.init_rv
                                    : get_reply(connection, &exchange.reply, request);
  }
  buffer_end(&message);
  buffer_end(&exchange.reply);
  return rv;
}

void request_mark_unanswered(struct buffer *init) {
  init->bytes[OPTION_OFFSET] = UNANSWERED_OPTION;
}

CK_RV request_own(struct connection *connection, enum call_id id, CK_ULONG remote, CK_ULONG number,
                  CK_ULONG *result) {
  struct request request = {.id = id, .operation = NO_OPERATION};
  request.values.format = &CALL_FORMATS[id];
  request.values.arguments[1].number = number;
  request.values.results[0] = result;
  return request_exchange(connection, &request, remote, NULL, 0);
}

/* An Init that succeeds has no reply, so a call without any effect follows it. */
void request_send_init(struct connection *connection, CK_ULONG remote, const struct buffer *init,
                       uint32_t init_code) {
  CK_ULONG ignored;
  struct request info = {.id = CALL_C_GetSessionInfo, .operation = NO_OPERATION};
  info.values.format = &CALL_FORMATS[info.id];
  for (int i = 0; i < RESULTS_MAX; i++) info.values.results[i] = &ignored;
  request_exchange(connection, &info, remote, init, init_code);
}
