/* Checks that the module leaves the process as it found it: guest SCENARIO LIBRARY [OTHER_LIBRARY]
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "driver.h"

static CK_FUNCTION_LIST *connect_to(const char *library) {
  CK_FUNCTION_LIST *p11 = load(library, 0);
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  first_slot(p11);
  return p11;
}

/* As a daemon does. The new sockets take the number that the module had. */
static void replace_descriptors(int pair[2]) {
  for (int file = 3; file < 100; file++) close(file);
  CHECK(0, socketpair(AF_UNIX, SOCK_STREAM, 0, pair));
}

static void check_pair(const int pair[2]) {
  for (int i = 0; i < 2; i++) CHECK(1, send(pair[i], "x", 1, MSG_NOSIGNAL));
}

static void run_finalize(const char *library) {
  int pair[2];
  CK_FUNCTION_LIST *p11 = connect_to(library);
  replace_descriptors(pair);
  CHECK(CKR_OK, p11->C_Finalize(NULL));
  check_pair(pair);
}

static void run_fork(const char *library) {
  int pair[2], status;
  connect_to(library);
  replace_descriptors(pair);
  if (fork() == 0) {
    check_pair(pair);
    _exit(0);
  }
  wait(&status);
  CHECK(0, status);
}

static void run_streams(const char *library) {
  close(STDIN_FILENO);
  close(STDERR_FILENO);
  connect_to(library);
  CHECK(-1, fcntl(STDIN_FILENO, F_GETFD));
  CHECK(-1, fcntl(STDERR_FILENO, F_GETFD));
}

/* The other library exports the same names, and must not take the module's calls. */
static void run_names(const char *library, const char *other) {
  load(other, RTLD_GLOBAL);
  CK_FUNCTION_LIST *p11 = connect_to(library);
  void *module = dlopen(library, RTLD_NOW);
#define CHECK_NAME(name, parameters) CHECK((CK_ULONG)p11->name, (CK_ULONG)dlsym(module, #name));
  CK_FUNCTIONS(CHECK_NAME)
}

int main(int count, char **words) {
  if (strcmp(words[1], "finalize") == 0) run_finalize(words[2]);
  else if (strcmp(words[1], "fork") == 0) run_fork(words[2]);
  else if (strcmp(words[1], "streams") == 0) run_streams(words[2]);
  else if (strcmp(words[1], "names") == 0) run_names(words[2], words[count - 1]);
  else return 2;
  return 0;
}
