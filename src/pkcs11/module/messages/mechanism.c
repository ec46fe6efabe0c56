#include "mechanism.h"
#include <string.h>
#include "tables.h"

#define NO_MECHANISM 0xffffffffU
#define VENDOR_DEFINED 0x80000000U
/* the maximum size of a parameter that is sent as plain bytes */
#define PLAIN_MAX 65536

static struct mechanism_format find_format(CK_MECHANISM_TYPE type) {
  for (size_t i = 0; i < MECHANISM_FORMATS_COUNT; i++) {
    if (MECHANISM_FORMATS[i].type == type) return MECHANISM_FORMATS[i];
  }
  return (struct mechanism_format){type, PARAMETER_BYTES, false};
}

static CK_ULONG ulong_at(const unsigned char *base, size_t at) {
  CK_ULONG value;
  memcpy(&value, base + at, sizeof value);
  return value;
}

static unsigned char *pointer_at(const unsigned char *base, size_t at) {
  unsigned char *value;
  memcpy(&value, base + at, sizeof value);
  return value;
}

static CK_RV put_data(struct buffer *to, const unsigned char *bytes, CK_ULONG count) {
  if (count > BODY_MAX || (bytes == NULL && count > 0) || !may_read(to, bytes, count)) {
    return CKR_MECHANISM_PARAM_INVALID;
  }
  put_array(to, bytes, count);
  return CKR_OK;
}

/* Writes data that may be secret, such as the input of a key derivation. */
static CK_RV put_input(struct buffer *to, const unsigned char *bytes, CK_ULONG count) {
  CK_RV rv = put_data(to, bytes, count);
  bool is_hidden = rv == CKR_OK && to->hides_secrets && !to->is_full;
  if (is_hidden) wipe(to->bytes + to->length - count, count);
  return rv;
}

static CK_PRF_DATA_PARAM item_at(const unsigned char *base, CK_ULONG index) {
  CK_PRF_DATA_PARAM item;
  memcpy(&item, base + index * sizeof item, sizeof item);
  return item;
}

/* Returns NULL for an unknown type. The array of layouts ends with one whose `fields` is NULL. */
static const struct layout *item_layout(const struct layout *items, CK_ULONG type) {
  while (items->fields != NULL && items->number != type) items++;
  return items->fields == NULL ? NULL : items;
}

static bool has_known_items(const struct field *list, const unsigned char *base) {
  const unsigned char *items = pointer_at(base, list->at);
  CK_ULONG count = ulong_at(base, list->more);
  /* put_items will reject this */
  if (items == NULL || count > ATTRIBUTES_MAX) return true;
  for (CK_ULONG i = 0; i < count; i++) {
    if (item_layout(list->of, item_at(items, i).type) == NULL) return false;
  }
  return true;
}

static bool matches_layout(const struct layout *layout, const CK_MECHANISM *mechanism) {
  if (layout->size != 0 && layout->size != mechanism->ulParameterLen) return false;
  for (unsigned i = 0; i < layout->count; i++) {
    const struct field *field = layout->fields + i;
    bool is_list = field->format == FIELD_LIST || field->format == FIELD_LABELLED;
    if (is_list && !has_known_items(field, mechanism->pParameter)) return false;
  }
  return true;
}

/* Finds the parameter's layout by its size and items. Returns NULL if none matches. */
static const struct layout *find_layout(const CK_MECHANISM *mechanism) {
  unsigned char code = find_format(mechanism->mechanism).code;
  for (size_t i = 0; i < PARAMETER_LAYOUTS_COUNT; i++) {
    const struct layout *one = PARAMETER_LAYOUTS + i;
    if (one->code == code && matches_layout(one, mechanism)) return one;
  }
  return NULL;
}

static CK_RV put_fields(struct buffer *to, const struct layout *layout, const unsigned char *base,
                        size_t length);

/* Writes a list item, whose type determines the layout of its value. */
static CK_RV put_item(struct buffer *to, const struct layout *items, CK_PRF_DATA_PARAM item) {
  const struct layout *one = item_layout(items, item.type);
  bool is_struct = one != NULL && one->size != 0 && item.pValue != NULL;
  if (one == NULL || (is_struct && item.ulValueLen != one->size)) {
    return CKR_MECHANISM_PARAM_INVALID;
  }
  put_u8(to, one->code);
  return put_fields(to, one, item.pValue, item.ulValueLen);
}

static CK_RV put_items(struct buffer *to, const struct layout *items, const unsigned char *base,
                       CK_ULONG count) {
  if (count > ATTRIBUTES_MAX || (base == NULL && count > 0)) return CKR_MECHANISM_PARAM_INVALID;
  put_u32(to, (uint32_t)count);
  CK_RV rv = CKR_OK;
  for (CK_ULONG i = 0; i < count && rv == CKR_OK; i++) rv = put_item(to, items, item_at(base, i));
  return rv;
}

static CK_RV put_labelled(struct buffer *to, const struct layout *items, const unsigned char *base,
                          CK_ULONG count) {
  CK_ULONG wanted = 0;
  while (items[wanted].fields != NULL) wanted++;
  if (count != wanted || base == NULL) return CKR_MECHANISM_PARAM_INVALID;
  put_u32(to, (uint32_t)count + 1);
  for (CK_ULONG i = 0; i < wanted; i++) {
    CK_ULONG at = 0;
    while (at < count && item_at(base, at).type != items[i].number) at++;
    CK_RV rv = at == count ? CKR_MECHANISM_PARAM_INVALID : put_item(to, items, item_at(base, at));
    if (rv != CKR_OK) return rv;
    if (i != 1) continue;
    put_u8(to, items[i].code);
    put_array(to, "", 1);
  }
  return CKR_OK;
}

static CK_RV put_field(struct buffer *to, const struct field *field, const unsigned char *base,
                       size_t length) {
  if (field->format == FIELD_WHOLE) return put_data(to, base, length);
  if (base == NULL) {
    /* an item without a value, such as the counter in a feedback mode: only its position matters */
    static const unsigned char NOTHING[sizeof(CK_HKDF_PARAMS)];
    base = NOTHING;
  }
  CK_ULONG number;
  switch (field->format) {
    case FIELD_ULONG:
      put_ulong(to, ulong_at(base, field->at));
      return CKR_OK;
    case FIELD_FLAG:
      put_u8(to, base[field->at] != CK_FALSE);
      return CKR_OK;
    case FIELD_BYTES:
      return put_input(to, pointer_at(base, field->at), ulong_at(base, field->more));
    case FIELD_RETURNED:
      return put_data(to, pointer_at(base, field->at), ulong_at(base, field->more));
    case FIELD_INLINE:
      return put_data(to, base + field->at, field->more);
    case FIELD_CHOICE:
      number = ulong_at(base, field->at);
      if (number == 0 || number > field->more) return CKR_MECHANISM_PARAM_INVALID;
      put_u8(to, (unsigned)number);
      return CKR_OK;
    case FIELD_STRUCT:
      if (pointer_at(base, field->at) == NULL) return CKR_MECHANISM_PARAM_INVALID;
      return put_fields(to, field->of, pointer_at(base, field->at), field->of->size);
    case FIELD_LIST:
      return put_items(to, field->of, pointer_at(base, field->at), ulong_at(base, field->more));
    case FIELD_LABELLED:
      return put_labelled(to, field->of, pointer_at(base, field->at), ulong_at(base, field->more));
    case FIELD_NO_ULONG:
      put_ulong(to, 0);
      return CKR_OK;
    case FIELD_NO_FLAG:
      put_u8(to, 0);
      return CKR_OK;
    case FIELD_ZERO:
      return ulong_at(base, field->at) == 0 ? CKR_OK : CKR_MECHANISM_PARAM_INVALID;
    case FIELD_WHOLE:
      break;
  }
  return CKR_GENERAL_ERROR;
}

static CK_RV put_fields(struct buffer *to, const struct layout *layout, const unsigned char *base,
                        size_t length) {
  CK_RV rv = CKR_OK;
  for (unsigned i = 0; i < layout->count && rv == CKR_OK; i++) {
    rv = put_field(to, layout->fields + i, base, length);
  }
  return rv;
}

static bool has_parameter(const CK_MECHANISM *mechanism) {
  return mechanism->pParameter != NULL && mechanism->ulParameterLen != 0;
}

static CK_RV put_parameter(struct buffer *to, const CK_MECHANISM *mechanism) {
  if (!has_parameter(mechanism)) {
    put_u8(to, 0);
    /* SoftHSM2 tells an empty parameter from a missing one */
    bool is_empty = mechanism->pParameter != NULL && to->keeps_mistakes;
    return mechanism->ulParameterLen == 0 && !is_empty ? CKR_OK : CKR_MECHANISM_PARAM_INVALID;
  }
  bool is_standard = mechanism->mechanism < VENDOR_DEFINED;
  bool is_for_softhsm = to->keeps_mistakes && !(to->reads_every_parameter && is_standard);
  bool is_ignored = is_for_softhsm && find_format(mechanism->mechanism).is_ignored;
  /* SoftHSM2 also accepts a mechanism that takes no parameter, whatever its pointer is */
  bool is_plain = find_format(mechanism->mechanism).code == PARAMETER_BYTES;
  to->doubts_pointers |= to->hides_secrets && is_plain;
  bool is_usable = !is_ignored && may_read(to, mechanism->pParameter, mechanism->ulParameterLen);
  const struct layout *layout = is_usable ? find_layout(mechanism) : NULL;
  if (layout == NULL) return CKR_MECHANISM_PARAM_INVALID;
  /* SoftHSM2 knows only the first struct of each parameter */
  bool is_variant = layout != PARAMETER_LAYOUTS && layout[-1].code == layout->code;
  bool is_too_long = layout->size == 0 && mechanism->ulParameterLen > PLAIN_MAX;
  if (is_too_long || (is_variant && is_for_softhsm)) return CKR_MECHANISM_PARAM_INVALID;
  put_u8(to, layout->code);
  return put_fields(to, layout, mechanism->pParameter, mechanism->ulParameterLen);
}

CK_RV put_mechanism(struct buffer *to, const CK_MECHANISM *mechanism) {
  if (mechanism == NULL) {
    put_u32(to, NO_MECHANISM);
    return CKR_OK;
  }
  if (!may_read(to, mechanism, sizeof *mechanism)) return CKR_ARGUMENTS_BAD;
  bool is_beyond = mechanism->mechanism >= NO_MECHANISM;
  if (is_beyond && !to->keeps_mistakes) return CKR_MECHANISM_INVALID;
  put_u32(to, is_beyond ? NO_MECHANISM - 1 : (uint32_t)mechanism->mechanism);
  size_t start = to->length;
  /* the other party's key is public, and its format matters to CloudHSM */
  bool hides_secrets = to->hides_secrets;
  to->hides_secrets &= mechanism->mechanism != CKM_ECDH1_DERIVE;
  CK_RV rv = put_parameter(to, mechanism);
  to->hides_secrets = hides_secrets;
  if (rv == CKR_OK || !to->keeps_mistakes) return rv;
  /* no mechanism accepts one byte or none, so SoftHSM2 answers as it would for the original */
  wipe(to->bytes + start, to->length - start);
  to->length = start;
  put_u8(to, PARAMETER_BYTES);
  put_array(to, "", has_parameter(mechanism) ? 1 : 0);
  return CKR_OK;
}

/* The field that the HSM may choose, if any. */
static const struct field *find_returned_field(const CK_MECHANISM *mechanism) {
  if (mechanism == NULL || !has_parameter(mechanism)) return NULL;
  const struct layout *layout = find_layout(mechanism);
  for (unsigned i = 0; layout != NULL && i < layout->count; i++) {
    if (layout->fields[i].format == FIELD_RETURNED) return layout->fields + i;
  }
  return NULL;
}

bool is_chosen_by_hsm(const CK_MECHANISM *mechanism) {
  const struct field *field = find_returned_field(mechanism);
  if (field == NULL) return false;
  const unsigned char *bytes = pointer_at(mechanism->pParameter, field->at);
  CK_ULONG count = ulong_at(mechanism->pParameter, field->more);
  if (bytes == NULL || count > BODY_MAX) return true;
  for (CK_ULONG i = 0; i < count; i++) {
    if (bytes[i] != 0) return false;
  }
  return true;
}

CK_ULONG hash_parameter_shape(const CK_MECHANISM *mechanism) {
  CK_ULONG hash = 2 * mechanism->ulParameterLen + (mechanism->pParameter != NULL);
  if (!has_parameter(mechanism) || find_format(mechanism->mechanism).is_ignored) return hash;
  const struct layout *layout = find_layout(mechanism);
  for (unsigned i = 0; layout != NULL && i < layout->count; i++) {
    const struct field *field = layout->fields + i;
    hash *= 1000003;
    if (field->format == FIELD_ULONG) hash += ulong_at(mechanism->pParameter, field->at);
    if (field->format == FIELD_RETURNED) hash += ulong_at(mechanism->pParameter, field->more);
    if (field->format == FIELD_BYTES) hash += ulong_at(mechanism->pParameter, field->more) != 0;
    bool is_pointer = field->format == FIELD_RETURNED || field->format == FIELD_BYTES;
    if (is_pointer) hash = 2 * hash + (pointer_at(mechanism->pParameter, field->at) != NULL);
  }
  return hash;
}

void get_parameter(struct reader *from, const CK_MECHANISM *mechanism) {
  size_t count;
  const unsigned char *bytes = get_array(from, &count);
  if (bytes == NULL) return;
  const struct field *field = find_returned_field(mechanism);
  unsigned char *into = field == NULL ? NULL : pointer_at(mechanism->pParameter, field->at);
  if (into == NULL || count > ulong_at(mechanism->pParameter, field->more)) {
    from->is_bad = true;
    return;
  }
  memcpy(into, bytes, count);
}
