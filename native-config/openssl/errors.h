/* Puts the cause of a failure on OpenSSL's error queue. */
#ifndef ERRORS_H
#define ERRORS_H
#include <openssl/err.h>
#include <stdbool.h>

/*
 * These are above libssl's reasons. nginx looks at the reason without its library, and does not log
 * a failure that it takes for a client's mistake.
 */
enum reason {
  CANNOT_CONNECT = 10000,
  PIN_MISSING,
  LOGIN_FAILED,
  KEY_NOT_FOUND,
  WRONG_KEY,
  NOT_SUPPORTED,
  OPERATION_FAILED,
};

/* Returns the number under which our errors are registered. */
int error_library(void);

/* Takes a reason and a format with its arguments, and evaluates to false. */
#define FAIL(reason, ...) (ERR_raise_data(error_library(), reason, __VA_ARGS__), false)

#endif
