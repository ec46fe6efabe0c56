/* Encodes one call as a message to the daemon, and decodes its reply. */
#ifndef REQUEST_H
#define REQUEST_H
#include "session.h"
#include "values.h"

enum part {
  /* C_SignInit and others */
  INIT,
  /* C_SignUpdate and others */
  UPDATE,
  /* calls that finish the operation when they return a result: C_Sign, C_SignFinal and others */
  LAST
};

/* A call made by a C_ function, with its arguments and the operation that it belongs to. */
struct request {
  enum call_id id;
  enum operation operation;
  enum part part;
  struct values values;
  /* its NOTE_ bits, which become the message's options */
  uint32_t notes;
  /* whether it goes to a daemon with the softhsm profile */
  bool is_strict;
  /* whether it was given to a connection, instead of being refused by the module */
  bool is_sent;
};

struct connection;

/* Writes the message. A quiet one is answered only if it fails. */
CK_RV request_put(struct buffer *to, const struct request *request, uint32_t code, CK_ULONG remote,
                  bool is_quiet, size_t *reply_max);

/*
 * Sends the call to the daemon's session `remote`, after the message `init` if there is one, and
 * reads the reply.
 */
CK_RV request_exchange(struct connection *connection, struct request *request, CK_ULONG remote,
                       const struct buffer *init, uint32_t init_code);

/* Tells the daemon that an HSM received this Init's operation, and never answered. */
void request_mark_unanswered(struct buffer *init);

/* Sends an Init that was held, without the call that uses it. */
void request_send_init(struct connection *connection, CK_ULONG remote, const struct buffer *init,
                       uint32_t init_code);

/*
 * Makes one of the module's own calls, which are not the application's. `number` is its second
 * argument and `result` its result, if it has them.
 */
CK_RV request_own(struct connection *connection, enum call_id id, CK_ULONG remote, CK_ULONG number,
                  CK_ULONG *result);

#endif
