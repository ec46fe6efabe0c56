/* The entry points through which applications get the function lists. */
#include <stdbool.h>
#include <string.h>
#include "peer.h"
#include "tables.h"

#define EXPORTED __attribute__((visibility("default")))
#define ENTRY(name, parameters) name,

static CK_FUNCTION_LIST list_2_40 = {{2, 40}, CK_FUNCTIONS(ENTRY)};

EXPORTED CK_RV C_GetFunctionList(CK_FUNCTION_LIST **list) {
  if (list == NULL) return CKR_ARGUMENTS_BAD;
  *list = &list_2_40;
  return CKR_OK;
}

/* AWS's library has only version 2.40. */
#ifndef AS_CLOUDHSM
/* The message-based functions take parameters that cannot be sent to another process. */
static CK_RV unsupported(void) { return CKR_FUNCTION_NOT_SUPPORTED; }

/* C_GetInfo reports the version of the interface through which it is called. */
static CK_RV get_info(CK_INFO *info, CK_VERSION version) {
  CK_RV rv = C_GetInfo(info);
  if (rv == CKR_OK) info->cryptokiVersion = version;
  return rv;
}

static CK_RV get_info_3_0(CK_INFO *info) { return get_info(info, (CK_VERSION){3, 0}); }
static CK_RV get_info_3_2(CK_INFO *info) { return get_info(info, (CK_VERSION){3, 2}); }

#define FIVE unsupported, unsupported, unsupported, unsupported, unsupported
#define FUNCTIONS_UP_TO_3_0 \
  CK_FUNCTIONS(ENTRY) CK_FUNCTIONS_3_0(ENTRY) { FIVE, FIVE, FIVE, FIVE }

#define C_GetInfo get_info_3_0
static CK_FUNCTION_LIST_3_0 list_3_0 = {{3, 0}, FUNCTIONS_UP_TO_3_0};
#undef C_GetInfo
#define C_GetInfo get_info_3_2
static CK_FUNCTION_LIST_3_2 list_3_2 = {{3, 2}, FUNCTIONS_UP_TO_3_0, CK_FUNCTIONS_3_2(ENTRY)};
#undef C_GetInfo

static CK_UTF8CHAR name[] = "PKCS 11";
static CK_INTERFACE up_to_3_2[] = {
    {name, &list_3_2, 0}, {name, &list_3_0, 0}, {name, &list_2_40, 0}};
/* SoftHSM2 and CloudHSM have only 2.40, so their profiles offer 3.0 only on request. */
static CK_INTERFACE up_to_3_0[] = {{name, &list_2_40, 0}, {name, &list_3_0, 0}};

/* The interfaces of the daemon's profile. The first one is the default. */
static CK_INTERFACE *find_interfaces(CK_ULONG *count) {
  bool has_3_2 = peer_has_3_2();
  *count = (has_3_2 ? sizeof up_to_3_2 : sizeof up_to_3_0) / sizeof(CK_INTERFACE);
  return has_3_2 ? up_to_3_2 : up_to_3_0;
}

EXPORTED CK_RV C_GetInterfaceList(CK_INTERFACE *list, CK_ULONG_PTR count) {
  if (count == NULL) return CKR_ARGUMENTS_BAD;
  CK_ULONG capacity = *count;
  CK_INTERFACE *first = find_interfaces(count);
  if (list == NULL) return CKR_OK;
  if (capacity < *count) return CKR_BUFFER_TOO_SMALL;
  memcpy(list, first, *count * sizeof *first);
  return CKR_OK;
}

EXPORTED CK_RV C_GetInterface(CK_UTF8CHAR *wanted, CK_VERSION *version, CK_INTERFACE **found,
                              CK_FLAGS flags) {
  if (found == NULL) return CKR_ARGUMENTS_BAD;
  CK_ULONG count;
  CK_INTERFACE *first = find_interfaces(&count);
  for (CK_INTERFACE *one = first; one < first + count; one++) {
    const CK_VERSION *own = one->pFunctionList;
    bool is_named = wanted == NULL || strcmp((const char *)wanted, (const char *)name) == 0;
    bool is_version =
        version == NULL || (version->major == own->major && version->minor == own->minor);
    if (!is_named || !is_version || (flags & ~one->flags) != 0) continue;
    *found = one;
    return CKR_OK;
  }
  return CKR_ARGUMENTS_BAD;
}
#endif
