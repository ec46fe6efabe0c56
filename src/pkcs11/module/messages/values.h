/* The arguments and results of a call, as described by the tokens of its signatures. */
#ifndef VALUES_H
#define VALUES_H
#include <stdarg.h>
#include "bytes.h"
#include "tables.h"

#define ARGUMENTS_MAX 6
#define RESULTS_MAX 18

struct argument {
  /*
   * a number, or the length of `data`; a reply changes neither, because the call may be sent again
   */
  CK_ULONG number;
  void *data;
  /* for an output buffer: where to write the length of the result */
  CK_ULONG *length;
};

struct values {
  const struct call_format *format;
  struct argument arguments[ARGUMENTS_MAX];
  void *results[RESULTS_MAX];
  /* whether the reply had the result itself, not just its length */
  bool is_complete;
  /* whether the result is more than a message can carry */
  bool is_too_large;
  /* whether a pointer is NULL that is needed: for a result, or for data that has a length */
  bool lacks_pointer;
  /* whether a mechanism or data is NULL, or a template; the standard allows that in some calls */
  bool has_null_input, has_null_template;
};

/*
 * Collects the arguments that a C_ function passes on, one for each token of the request and then
 * of the reply:
 * u, y: a CK_ULONG
 * M, s: a pointer
 * v, s (in the reply): where the result goes
 * ay, aA, fA: a pointer and a CK_ULONG
 * fy, fu: a buffer and a pointer to its length
 * Results that fill a buffer, attributes or a mechanism's parameter are not passed again.
 */
void take_values(struct values *values, enum call_id call, va_list list);

/* Writes the request's arguments. Adds the length of the result to `capacity`. */
CK_RV put_arguments(struct buffer *to, const struct values *values, size_t *capacity);

/* Reads the reply's results. Sets `from->is_bad` if they differ from what was requested. */
CK_RV get_results(struct reader *from, struct values *values);

#endif
