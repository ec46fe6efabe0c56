#include "mechanism.h"
#include <string.h>
#include "tables.h"

#define NO_MECHANISM 0xffffffffU
/* the maximum size of a parameter that is sent as plain bytes */
#define PLAIN_MAX 65536

static unsigned char code_of(CK_MECHANISM_TYPE type) {
  for (size_t i = 0; i < MECHANISM_FORMS_COUNT; i++) {
    if (MECHANISM_FORMS[i].type == type) return MECHANISM_FORMS[i].code;
  }
  return PARAMETER_BYTES;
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
  if (count > BODY_MAX || (bytes == NULL && count > 0)) return CKR_MECHANISM_PARAM_INVALID;
  put_array(to, bytes, count);
  return CKR_OK;
}

static CK_PRF_DATA_PARAM item_at(const unsigned char *base, CK_ULONG index) {
  CK_PRF_DATA_PARAM item;
  memcpy(&item, base + index * sizeof item, sizeof item);
  return item;
}

/* Returns NULL for an unknown type. The array of layouts ends with one whose `members` is NULL. */
static const struct layout *item_layout(const struct layout *items, CK_ULONG type) {
  while (items->members != NULL && items->number != type) items++;
  return items->members == NULL ? NULL : items;
}

static bool has_known_items(const struct member *list, const unsigned char *base) {
  const unsigned char *items = pointer_at(base, list->at);
  CK_ULONG count = ulong_at(base, list->more);
  /* put_items will reject this */
  if (items == NULL || count > ATTRIBUTES_MAX) return true;
  for (CK_ULONG i = 0; i < count; i++) {
    if (item_layout(list->of, item_at(items, i).type) == NULL) return false;
  }
  return true;
}

static bool is_layout_of(const struct layout *layout, const CK_MECHANISM *mechanism) {
  if (layout->size != 0 && layout->size != mechanism->ulParameterLen) return false;
  for (unsigned i = 0; i < layout->count; i++) {
    const struct member *member = layout->members + i;
    bool is_list = member->form == MEMBER_LIST || member->form == MEMBER_LABELLED;
    if (is_list && !has_known_items(member, mechanism->pParameter)) return false;
  }
  return true;
}

/* Finds the parameter's layout by its size and items. Returns NULL if none matches. */
static const struct layout *layout_of(const CK_MECHANISM *mechanism) {
  unsigned char code = code_of(mechanism->mechanism);
  for (size_t i = 0; i < PARAMETER_LAYOUTS_COUNT; i++) {
    const struct layout *one = PARAMETER_LAYOUTS + i;
    if (one->code == code && is_layout_of(one, mechanism)) return one;
  }
  return NULL;
}

static CK_RV put_members(struct buffer *to, const struct layout *layout, const unsigned char *base,
                         size_t length);

/* Writes a list item, whose type determines the layout of its value. */
static CK_RV put_item(struct buffer *to, const struct layout *items, CK_PRF_DATA_PARAM item) {
  const struct layout *one = item_layout(items, item.type);
  bool is_struct = one != NULL && one->size != 0 && item.pValue != NULL;
  if (one == NULL || (is_struct && item.ulValueLen != one->size)) {
    return CKR_MECHANISM_PARAM_INVALID;
  }
  put_u8(to, one->code);
  return put_members(to, one, item.pValue, item.ulValueLen);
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
  while (items[wanted].members != NULL) wanted++;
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

static CK_RV put_member(struct buffer *to, const struct member *member, const unsigned char *base,
                        size_t length) {
  if (member->form == MEMBER_WHOLE) return put_data(to, base, length);
  if (base == NULL) {
    /* an item without a value, such as the counter in a feedback mode: only its position matters */
    static const unsigned char NOTHING[sizeof(CK_HKDF_PARAMS)];
    base = NOTHING;
  }
  CK_ULONG number;
  switch (member->form) {
    case MEMBER_ULONG:
      put_ulong(to, ulong_at(base, member->at));
      return CKR_OK;
    case MEMBER_FLAG:
      put_u8(to, base[member->at] != CK_FALSE);
      return CKR_OK;
    case MEMBER_BYTES:
    case MEMBER_RETURNED:
      return put_data(to, pointer_at(base, member->at), ulong_at(base, member->more));
    case MEMBER_INLINE:
      return put_data(to, base + member->at, member->more);
    case MEMBER_CHOICE:
      number = ulong_at(base, member->at);
      if (number == 0 || number > member->more) return CKR_MECHANISM_PARAM_INVALID;
      put_u8(to, (unsigned)number);
      return CKR_OK;
    case MEMBER_STRUCT:
      if (pointer_at(base, member->at) == NULL) return CKR_MECHANISM_PARAM_INVALID;
      return put_members(to, member->of, pointer_at(base, member->at), member->of->size);
    case MEMBER_LIST:
      return put_items(to, member->of, pointer_at(base, member->at), ulong_at(base, member->more));
    case MEMBER_LABELLED:
      return put_labelled(to, member->of, pointer_at(base, member->at),
                          ulong_at(base, member->more));
    case MEMBER_NO_ULONG:
      put_ulong(to, 0);
      return CKR_OK;
    case MEMBER_NO_FLAG:
      put_u8(to, 0);
      return CKR_OK;
    case MEMBER_ZERO:
      return ulong_at(base, member->at) == 0 ? CKR_OK : CKR_MECHANISM_PARAM_INVALID;
    case MEMBER_WHOLE:
      break;
  }
  return CKR_GENERAL_ERROR;
}

static CK_RV put_members(struct buffer *to, const struct layout *layout, const unsigned char *base,
                         size_t length) {
  CK_RV rv = CKR_OK;
  for (unsigned i = 0; i < layout->count && rv == CKR_OK; i++) {
    rv = put_member(to, layout->members + i, base, length);
  }
  return rv;
}

static bool has_parameter(const CK_MECHANISM *mechanism) {
  return mechanism->pParameter != NULL && mechanism->ulParameterLen != 0;
}

CK_RV put_mechanism(struct buffer *to, const CK_MECHANISM *mechanism) {
  if (mechanism == NULL) {
    put_u32(to, NO_MECHANISM);
    return CKR_OK;
  }
  if (mechanism->mechanism >= NO_MECHANISM) return CKR_MECHANISM_INVALID;
  put_u32(to, (uint32_t)mechanism->mechanism);
  if (!has_parameter(mechanism)) {
    put_u8(to, 0);
    return mechanism->ulParameterLen == 0 ? CKR_OK : CKR_MECHANISM_PARAM_INVALID;
  }
  const struct layout *layout = layout_of(mechanism);
  bool is_plain = layout != NULL && layout->size == 0;
  if (layout == NULL || (is_plain && mechanism->ulParameterLen > PLAIN_MAX)) {
    return CKR_MECHANISM_PARAM_INVALID;
  }
  put_u8(to, layout->code);
  return put_members(to, layout, mechanism->pParameter, mechanism->ulParameterLen);
}

/* The member that the HSM may choose, if any. */
static const struct member *returned_of(const CK_MECHANISM *mechanism) {
  if (mechanism == NULL || !has_parameter(mechanism)) return NULL;
  const struct layout *layout = layout_of(mechanism);
  for (unsigned i = 0; layout != NULL && i < layout->count; i++) {
    if (layout->members[i].form == MEMBER_RETURNED) return layout->members + i;
  }
  return NULL;
}

bool is_chosen_by_hsm(const CK_MECHANISM *mechanism) {
  const struct member *member = returned_of(mechanism);
  if (member == NULL) return false;
  const unsigned char *bytes = pointer_at(mechanism->pParameter, member->at);
  CK_ULONG count = ulong_at(mechanism->pParameter, member->more);
  if (bytes == NULL || count > BODY_MAX) return true;
  for (CK_ULONG i = 0; i < count; i++) {
    if (bytes[i] != 0) return false;
  }
  return true;
}

void get_parameter(struct reader *from, const CK_MECHANISM *mechanism) {
  size_t count;
  const unsigned char *bytes = get_array(from, &count);
  if (bytes == NULL) return;
  const struct member *member = returned_of(mechanism);
  unsigned char *into = member == NULL ? NULL : pointer_at(mechanism->pParameter, member->at);
  if (into == NULL || count > ulong_at(mechanism->pParameter, member->more)) {
    from->is_bad = true;
    return;
  }
  memcpy(into, bytes, count);
}
