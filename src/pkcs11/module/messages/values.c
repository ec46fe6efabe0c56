#include "values.h"
#include <string.h>
#include "mechanism.h"
#include "template.h"

#define TWO(a, b) ((a) << 8 | (b))

/* The next token: two letters if the first is `a` (array) or `f` (to be filled). */
static int next_token(const char **signature) {
  int first = *(*signature)++;
  return first == 'a' || first == 'f' ? TWO(first, *(*signature)++) : first;
}

static struct argument take_argument(struct values *values, int token, va_list *list) {
  struct argument argument = {0, NULL, NULL};
  if (token == 'u' || token == 'y') {
    argument.number = va_arg(*list, CK_ULONG);
    return argument;
  }
  argument.data = va_arg(*list, void *);
  bool is_null = argument.data == NULL;
  switch (token) {
    case 'M':
      values->has_null_input |= is_null;
      break;
    case 's':
      values->lacks_pointer |= is_null;
      break;
    case TWO('f', 'y'):
    case TWO('f', 'u'):
      argument.length = va_arg(*list, CK_ULONG *);
      values->lacks_pointer |= argument.length == NULL;
      if (argument.length != NULL) argument.number = *argument.length;
      break;
    default:
      argument.number = va_arg(*list, CK_ULONG);
      values->lacks_pointer |= is_null && argument.number != 0;
      *(token == TWO('a', 'y') ? &values->has_null_input : &values->has_null_template) |= is_null;
  }
  return argument;
}

void take_values(struct values *values, enum call_id call, va_list given) {
  va_list list;
  va_copy(list, given);
  values->format = &CALL_FORMATS[call];
  values->is_complete = true;
  values->is_too_large = false;
  values->lacks_pointer = values->has_null_input = values->has_null_template = false;
  struct argument *argument = values->arguments;
  for (const char *at = values->format->request; *at != '\0';) {
    *argument++ = take_argument(values, next_token(&at), &list);
  }
  void **result = values->results;
  for (const char *at = values->format->reply; *at != '\0';) {
    int token = next_token(&at);
    /* the attributes are followed by the call's own return value */
    if (token == TWO('a', 'A')) break;
    if (token != 'u' && token != 'v' && token != 's') continue;
    *result = va_arg(list, void *);
    values->lacks_pointer |= *result++ == NULL;
  }
  va_end(list);
}

/* Encodes the size of a buffer: 0 if there is none, and all bits set for an empty one. */
static uint32_t capacity_word(const struct argument *argument) {
  if (argument->data == NULL) return 0;
  if (argument->number == 0) return UINT32_MAX;
  return argument->number > BODY_MAX ? BODY_MAX : (uint32_t)argument->number;
}

static CK_RV put_argument(struct buffer *to, const struct argument *argument, int token,
                          bool is_search, const unsigned char **text_size, size_t *capacity) {
  uint32_t word;
  switch (token) {
    case 'u':
      put_ulong(to, argument->number);
      return CKR_OK;
    case 'y':
      put_u8(to, (unsigned)argument->number);
      return CKR_OK;
    case 's':
      put_array(to, argument->data, *(*text_size)++);
      return CKR_OK;
    case 'M':
      return put_mechanism(to, argument->data);
    case TWO('a', 'y'):
      if (argument->data != NULL && argument->number > BODY_MAX) return CKR_DATA_LEN_RANGE;
      put_u8(to, 1);
      put_array(to, argument->data, argument->number);
      return CKR_OK;
    case TWO('a', 'A'):
      return put_template(to, argument->data, argument->number, is_search);
    case TWO('f', 'A'):
      return put_capacities(to, argument->data, argument->number, capacity);
    case TWO('f', 'y'):
      word = capacity_word(argument);
      put_u32(to, argument->length == NULL ? NO_POINTER : word);
      *capacity += word == UINT32_MAX ? 0 : word;
      return CKR_OK;
    case TWO('f', 'u'):
      word = capacity_word(argument);
      if (word == UINT32_MAX) word = 0;
      put_u32(to, is_search && argument->data == NULL ? NO_POINTER : word);
      *capacity += (size_t)word * sizeof(uint64_t);
      return CKR_OK;
    default:
      return CKR_GENERAL_ERROR;
  }
}

CK_RV put_arguments(struct buffer *to, const struct values *values, size_t *capacity) {
  const struct argument *argument = values->arguments;
  const unsigned char *text_size = values->format->text_sizes;
  bool is_search = values->format == &CALL_FORMATS[CALL_C_FindObjects] ||
                   values->format == &CALL_FORMATS[CALL_C_FindObjectsInit];
  for (const char *at = values->format->request; *at != '\0';) {
    CK_RV rv = put_argument(to, argument++, next_token(&at), is_search, &text_size, capacity);
    if (rv != CKR_OK) return rv;
  }
  return to->is_full ? CKR_HOST_MEMORY : CKR_OK;
}

/*
 * Finds the argument that a result fills: the last one with this token. Such a call always has one.
 */
static struct argument *filled_by(struct values *values, int token) {
  struct argument *argument = values->arguments, *found = argument;
  for (const char *at = values->format->request; *at != '\0'; argument++) {
    if (next_token(&at) == token) found = argument;
  }
  return found;
}

/* Handles a result without a large enough buffer, by returning only its length. */
static CK_RV get_length(struct values *values, struct argument *into, CK_ULONG length) {
  values->is_complete = false;
  values->is_too_large = into->data != NULL && length > BODY_MAX && length <= into->number;
  if (values->is_too_large) return CKR_DATA_LEN_RANGE;
  *into->length = length;
  return into->data == NULL || length == 0 ? CKR_OK : CKR_BUFFER_TOO_SMALL;
}

static CK_RV get_bytes_result(struct reader *from, struct values *values) {
  struct argument *into = filled_by(values, TWO('f', 'y'));
  if (into->length == NULL) {
    from->is_bad = true;
    return CKR_OK;
  }
  /* the sign is kept, because SoftHSM2 reports some lengths below zero */
  if (get_u8(from) == 0) return get_length(values, into, (CK_ULONG)(int32_t)get_u32(from));
  size_t count;
  const unsigned char *bytes = get_array(from, &count);
  if (into->data == NULL) return get_length(values, into, count);
  if (from->is_bad || count > into->number) {
    from->is_bad = true;
    return CKR_OK;
  }
  if (count > 0) memcpy(into->data, bytes, count);
  *into->length = count;
  return CKR_OK;
}

static CK_RV get_numbers_result(struct reader *from, struct values *values) {
  struct argument *into = filled_by(values, TWO('f', 'u'));
  bool has_numbers = get_u8(from) != 0;
  CK_ULONG count = get_u32(from);
  if (!has_numbers) return get_length(values, into, count);
  if (into->data == NULL ? count > 0 : count > into->number) {
    from->is_bad = true;
    return CKR_OK;
  }
  CK_ULONG *at = into->data;
  for (CK_ULONG i = 0; i < count && !from->is_bad; i++) at[i] = get_ulong(from);
  if (!from->is_bad) *into->length = count;
  return CKR_OK;
}

static void get_text(struct reader *from, void *into, size_t size) {
  size_t count;
  const unsigned char *bytes = get_array(from, &count);
  if (bytes == NULL || count != size) {
    from->is_bad = true;
    return;
  }
  memcpy(into, bytes, size);
}

static void get_version(struct reader *from, CK_VERSION *into) {
  into->major = get_u8(from);
  into->minor = get_u8(from);
}

/* Reads the attributes, followed by the call's own return value. */
static CK_RV get_attributes_result(struct reader *from, struct values *values) {
  struct argument *into = filled_by(values, TWO('f', 'A'));
  CK_RV found = get_template(from, into->data, into->number);
  CK_RV rv = get_ulong(from);
  return rv == CKR_OK ? found : rv;
}

CK_RV get_results(struct reader *from, struct values *values) {
  CK_RV rv = CKR_OK;
  void **result = values->results;
  const unsigned char *text_size = values->format->text_sizes;
  for (const char *at = values->format->reply; *at != '\0' && !from->is_bad;) {
    switch (next_token(&at)) {
      case 'u':
        *(CK_ULONG *)*result++ = get_ulong(from);
        break;
      case 'v':
        get_version(from, *result++);
        break;
      case 's':
        get_text(from, *result++, *text_size++);
        break;
      case TWO('a', 'y'):
        rv = get_bytes_result(from, values);
        break;
      case TWO('a', 'u'):
        rv = get_numbers_result(from, values);
        break;
      case TWO('a', 'P'):
        get_parameter(from, filled_by(values, 'M')->data);
        break;
      case TWO('a', 'A'):
        return get_attributes_result(from, values);
      default:
        from->is_bad = true;
    }
  }
  return rv;
}
