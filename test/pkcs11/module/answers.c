/*
 * Tests two replies to one call: first an HSM's, which the module does not accept, and then the
 * daemon's.
 */
#include "driver.h"
#include "values.h"

static CK_RV take(struct values *values, ...) {
  va_list list;
  va_start(list, values);
  take_values(values, CALL_C_Sign, list);
  va_end(list);
  return values->lacks_pointer ? CKR_ARGUMENTS_BAD : CKR_OK;
}

/*
 * Returns whether the module accepts a reply with this signature, or with only a length if the
 * signature is NULL.
 */
static bool answer(struct values *values, const unsigned char *signature, uint32_t length) {
  struct buffer reply;
  buffer_begin(&reply);
  put_u8(&reply, signature != NULL);
  put_u32(&reply, length);
  if (signature != NULL) put_bytes(&reply, signature, length);
  struct reader from = {reply.bytes, reply.bytes + reply.length, false};
  get_results(&from, values);
  buffer_end(&reply);
  return !from.is_bad;
}

int main(void) {
  struct values values;
  CK_BYTE data[32] = {1}, signature[64] = {2}, *output = malloc(14);
  CK_ULONG length = 14;
  CHECK(CKR_OK, take(&values, (CK_ULONG)1, data, sizeof data, output, &length));
  CHECK(true, answer(&values, NULL, sizeof signature));
  CHECK(sizeof signature, length);
  CHECK(false, answer(&values, signature, sizeof signature));
  CHECK(true, answer(&values, signature, 14));
  CHECK(14, length);
  free(output);
  return 0;
}
