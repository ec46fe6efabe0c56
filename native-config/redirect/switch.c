/*
 * The library that `keyspan softhsm install` puts in SoftHSM2's place. At its first call it loads
 * Keyspan's module if an installation with --softhsm is running, and otherwise the real library.
 *
 * The compiler is given REAL_LIBRARY and MODULE (paths), and REGISTRY and ENTRY_PREFIX (see
 * src/core/pkcs11-libraries/softhsm-library.ts).
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "tables.h"

struct installation {
  struct sockaddr_un endpoint;
  uid_t owner;
};

/* A killed daemon leaves its socket and its entry behind. */
static bool is_listening(const struct sockaddr_un *endpoint) {
  int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (probe < 0) return false;
  bool is_heard =
      connect(probe, (const struct sockaddr *)endpoint, sizeof *endpoint) == 0 || errno == EAGAIN;
  close(probe);
  return is_heard;
}

static bool find_named(struct installation *found) {
  const char *path = secure_getenv("KEYSPAN_SOFTHSM_SOCKET");
  if (path == NULL || strlen(path) >= sizeof found->endpoint.sun_path) return false;
  /* the module takes the owner from its variables, because anyone can listen in /tmp */
  *found = (struct installation){{.sun_family = AF_UNIX}, geteuid()};
  strcpy(found->endpoint.sun_path, path);
  return is_listening(&found->endpoint);
}

/* Anyone can create a folder in /tmp, so it counts only if it is the user's and private. */
static DIR *open_registry(uid_t user) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s%lu", REGISTRY, (unsigned long)user);
  DIR *folder = opendir(path);
  struct stat status;
  if (folder == NULL) return NULL;
  if (fstat(dirfd(folder), &status) == 0 && status.st_uid == user && (status.st_mode & 077) == 0) {
    return folder;
  }
  closedir(folder);
  return NULL;
}

/* Finds the user's newest running installation: the entries' names sort by time. */
static bool find_registered(uid_t user, struct installation *found) {
  DIR *folder = open_registry(user);
  if (folder == NULL) return false;
  char newest[NAME_MAX + 1] = "";
  for (struct dirent *entry; (entry = readdir(folder)) != NULL;) {
    const char *name = entry->d_name;
    if (strncmp(name, ENTRY_PREFIX, strlen(ENTRY_PREFIX)) != 0) continue;
    if (strcmp(name, newest) < 0) continue;
    struct sockaddr_un endpoint = {.sun_family = AF_UNIX};
    ssize_t got = readlinkat(dirfd(folder), name, endpoint.sun_path, sizeof endpoint.sun_path - 1);
    if (got < 0 || !is_listening(&endpoint)) continue;
    *found = (struct installation){endpoint, user};
    strcpy(newest, name);
  }
  closedir(folder);
  return newest[0] != '\0';
}

static bool find_installation(struct installation *found) {
  if (find_named(found) || find_registered(geteuid(), found)) return true;
  const char *caller = geteuid() == 0 ? secure_getenv("SUDO_UID") : NULL;
  return caller != NULL && find_registered((uid_t)strtoul(caller, NULL, 10), found);
}

/* Like SoftHSM2 itself, this library exports every function. */
#ifdef HAS_INTERFACES
#define FUNCTIONS(F) CK_FUNCTIONS(F) F(C_GetInterfaceList, ()) F(C_GetInterface, ())
#else
#define FUNCTIONS(F) CK_FUNCTIONS(F)
#endif

/* Every parameter of PKCS #11 fits in a word, and no function has more than eight. */
#define WORDS \
  CK_ULONG a, CK_ULONG b, CK_ULONG c, CK_ULONG d, CK_ULONG e, CK_ULONG f, CK_ULONG g, CK_ULONG h
#define DECLARE(name, parameters) static CK_RV (*chosen_##name)(WORDS);
FUNCTIONS(DECLARE)

#define USE_SOCKET "keyspan_use_socket"

static CK_RV without_function = CKR_GENERAL_ERROR;

static void choose(void) {
  struct installation found;
  bool is_running = find_installation(&found);
  void *library = dlopen(is_running ? MODULE : REAL_LIBRARY, RTLD_NOW | RTLD_LOCAL);
  if (library == NULL) {
    fprintf(stderr, "keyspan: %s\n", dlerror());
    return;
  }
  void (*use_socket)(const char *, uid_t, const char *) = dlsym(library, USE_SOCKET);
  if (is_running && use_socket != NULL) {
    use_socket(found.endpoint.sun_path, found.owner, REAL_LIBRARY);
  }
  without_function = CKR_FUNCTION_NOT_SUPPORTED;
#define LOOK_UP(name, parameters) chosen_##name = dlsym(library, #name);
  FUNCTIONS(LOOK_UP)
}

static pthread_once_t choice = PTHREAD_ONCE_INIT;

#define FORWARD(name, parameters) \
  __attribute__((visibility("default"))) CK_RV forward_##name(WORDS) __asm__(#name); \
  CK_RV forward_##name(WORDS) { \
    pthread_once(&choice, choose); \
    return chosen_##name == NULL ? without_function : chosen_##name(a, b, c, d, e, f, g, h); \
  }
FUNCTIONS(FORWARD)
