/*
 * Overwrites its arguments with a title as nginx does, and then calls a PKCS #11 library.
 * Usage: titled-worker LIBRARY before|after|never, which says when, relative to loading it.
 * It reads its last two arguments, so that it can also be a script's interpreter.
 */
#include <dlfcn.h>
#include <p11-kit/pkcs11.h>
#include <string.h>

static void set_title(int count, char **arguments) {
  char *end = strchr(arguments[count - 1], '\0');
  memset(arguments[0], 0, (size_t)(end - arguments[0]));
  strcpy(arguments[0], "pool: worker");
}

int main(int count, char **arguments) {
  char *path = strdup(arguments[count - 2]);
  char *when = strdup(arguments[count - 1]);
  if (strcmp(when, "before") == 0) {
    set_title(count, arguments);
  }
  void *library = dlopen(path, RTLD_NOW);
  if (strcmp(when, "after") == 0) {
    set_title(count, arguments);
  }
  CK_C_GetFunctionList get_functions = (CK_C_GetFunctionList)dlsym(library, "C_GetFunctionList");
  CK_FUNCTION_LIST *p11;
  CK_SLOT_ID slots[8];
  CK_ULONG slot_count = 8;
  CK_SESSION_HANDLE session;
  CK_BYTE random[8];
  if (get_functions(&p11) || p11->C_Initialize(NULL) ||
      p11->C_GetSlotList(CK_TRUE, slots, &slot_count) ||
      p11->C_OpenSession(slots[0], CKF_SERIAL_SESSION, NULL, NULL, &session)) {
    return 1;
  }
  p11->C_GenerateRandom(session, random, sizeof random);
  return p11->C_Finalize(NULL) != CKR_OK;
}
