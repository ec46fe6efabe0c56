/*
 * Logs in, and then takes the steps in its arguments: life LIBRARY PIN STEP…
 * It prints the first step that fails. After `fork` or `detach`, the child takes the other steps.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "tables.h"

#define ALREADY_LOGGED_IN 0x100

static CK_FUNCTION_LIST *p11;
static CK_ULONG slot, session, key;
static char *pin;
static CK_BYTE data[32000];

static CK_RV open_session(void) { return p11->C_OpenSession(slot, 6, NULL, NULL, &session); }

static CK_RV notify(CK_SESSION_HANDLE from, CK_ULONG event, void *application) {
  (void)from, (void)event, (void)application;
  return CKR_OK;
}

static CK_RV search(void) {
  CK_ULONG found, count;
  return p11->C_FindObjectsInit(session, NULL, 0) ||
         p11->C_FindObjects(session, &found, 1, &count) || p11->C_FindObjectsFinal(session);
}

static CK_RV log_in(void) {
  CK_RV rv = p11->C_Login(session, 1, (CK_UTF8CHAR *)pin, strlen(pin));
  return rv == ALREADY_LOGGED_IN ? CKR_OK : rv;
}

static CK_RV start(void) {
  CK_ULONG slots[2], count = 2;
  p11->C_Initialize(NULL);
  if (p11->C_GetSlotList(1, slots, &count)) return 1;
  slot = slots[0];
  return open_session() || log_in();
}

static CK_RV generate(CK_BBOOL is_token, bool encrypts) {
  CK_ATTRIBUTE aes[] = {{0x161, &(CK_ULONG){16}, sizeof(CK_ULONG)},
                        {CKA_TOKEN, &is_token, 1},
                        {CKA_EXTRACTABLE, "\0", 1},
                        {0x105, "\1", 1},
                        {0x104, "\1", 1}};
  return p11->C_GenerateKey(session, &(CK_MECHANISM){0x1080, NULL, 0}, aes, 4 + encrypts, &key);
}

/* The parent goes on, and gives the next handle to a key that cannot encrypt. */
static CK_RV detach(void) {
  int ends[2];
  if (pipe(ends) != 0) return 1;
  if (fork() != 0) _exit(generate(CK_FALSE, false) || p11->C_Finalize(NULL));
  return close(ends[1]) || read(ends[0], data, 1);
}

static CK_RV take(const char *step) {
#define STEP(name, result) \
  if (strcmp(step, name) == 0) return result
  CK_ULONG length = sizeof data;
  STEP("start", start());
  STEP("restart", p11->C_Finalize(NULL) || start());
  STEP("open", open_session());
  STEP("open-with-callback", p11->C_OpenSession(slot, 6, NULL, (CK_NOTIFY)notify, &session));
  STEP("open-with-argument", p11->C_OpenSession(slot, 6, data, NULL, &session));
  STEP("initialize", p11->C_Initialize(NULL));
  STEP("search", search());
  STEP("destroy", p11->C_DestroyObject(session, key));
  STEP("exec", execlp("true", "true", NULL));
  STEP("login", log_in());
  STEP("key", generate(CK_FALSE, true));
  STEP("token-key", generate(CK_TRUE, true));
  STEP("unusable-key", generate(CK_FALSE, false));
  STEP("init", p11->C_EncryptInit(session, &(CK_MECHANISM){0x1082, data, 16}, key));
  STEP("encrypt", p11->C_Encrypt(session, data, 16, data, &length));
  STEP("encrypt-much", p11->C_Encrypt(session, data, length, data, &length));
  STEP("digest-init", p11->C_DigestInit(session, &(CK_MECHANISM){0x250, NULL, 0}));
  STEP("digest", p11->C_Digest(session, data, 16, data, &length));
  STEP("detach", detach());
  if (strcmp(step, "fork") == 0) {
    if (fork() != 0) _exit(wait(NULL) < 0);
  } else if (strcmp(step, "close") == 0) {
    for (int file = 3; file < 100; file++) close(file);
  } else {
    return 1;
  }
  return CKR_OK;
}

int main(int count, char **arguments) {
  CK_RV (*get_list)(CK_FUNCTION_LIST **);
  *(void **)&get_list = dlsym(dlopen(arguments[1], RTLD_NOW), "C_GetFunctionList");
  pin = arguments[2];
  if (get_list(&p11) || start()) return 1;
  for (int i = 3; i < count; i++) {
    if (take(arguments[i]) != CKR_OK) return puts(arguments[i]) < 0;
  }
  return 0;
}
