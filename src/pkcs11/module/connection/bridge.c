#define _GNU_SOURCE
#include "bridge.h"

#ifndef AS_CLOUDHSM
void bridge_configure(void) {}
int bridge_start(void) { return -1; }
#else
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "socket.h"
#include "timeout.h"

#ifndef __GLIBC__
#define secure_getenv(name) (issetugid() ? NULL : getenv(name))
#endif

#define USUAL_PREFIX "/opt/cloudhsm"
#define COMPONENT_MAX 32

static char bridge[PATH_MAX];
/* An argument for the bridge; empty for the component's own configuration file. */
static char config_option[sizeof "--config=" + 2 * PATH_MAX];

/* Anyone can put a program beside a copy of this library in /tmp. */
static bool is_trusted(const char *program, const char *library) {
  struct stat its, own;
  if (lstat(program, &its) != 0 || stat(library, &own) != 0) return false;
  return its.st_uid == own.st_uid || its.st_uid == 0;
}

/*
 * PREFIX/FOLDER/libkeyspan_COMPONENT.so uses PREFIX/libexec/keyspan-COMPONENT-bridge, and under any
 * other name the component is pkcs11. A copy outside a prefix uses the usual one. This runs on
 * loading, because the library's path may be relative to the working directory.
 */
__attribute__((constructor)) static void find_bridge(void) {
  char library[PATH_MAX], component[COMPONENT_MAX] = "pkcs11";
  Dl_info found;
  if (dladdr(bridge, &found) != 0 && realpath(found.dli_fname, library) != NULL) {
    const char *name = strrchr(library, '/') + 1;
    sscanf(name, "libkeyspan_%31[a-z0-9-].so", component);
    int length = snprintf(bridge, sizeof bridge, "%.*s../libexec/keyspan-%s-bridge",
                          (int)(name - library), library, component);
    if (length < (int)sizeof bridge && is_trusted(bridge, library)) return;
  }
  snprintf(bridge, sizeof bridge, USUAL_PREFIX "/libexec/keyspan-%s-bridge", component);
}

/* A worker process may reconnect with other variables and in another directory. */
void bridge_configure(void) {
  const char *name = secure_getenv("CLOUDHSM_CONFIG_FILENAME");
  char folder[PATH_MAX];
  if (name == NULL || name[0] == '\0') {
    config_option[0] = '\0';
  } else if (name[0] != '/' && getcwd(folder, sizeof folder) != NULL) {
    snprintf(config_option, sizeof config_option, "--config=%s/%s", folder, name);
  } else {
    snprintf(config_option, sizeof config_option, "--config=%s", name);
  }
}

/* The bridge must not keep the application's pipes and listening sockets open. */
static void close_inherited(posix_spawn_file_actions_t *actions) {
  DIR *folder = opendir("/dev/fd");
  if (folder == NULL) return;
  for (struct dirent *entry; (entry = readdir(folder)) != NULL;) {
    int descriptor = atoi(entry->d_name);
    if (descriptor > STDERR_FILENO && fcntl(descriptor, F_GETFD) == 0) {
      posix_spawn_file_actions_addclose(actions, descriptor);
    }
  }
  closedir(folder);
}

/* Its own process group keeps Ctrl-C from ending the bridge before the application. */
static void detach(posix_spawnattr_t *attributes) {
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(attributes, &none);
  posix_spawnattr_setpgroup(attributes, 0);
  posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
}

/* It inherits no environment, because OPENSSL_CONF could make the bridge load this library. */
static bool spawn(int socket) {
  char *arguments[] = {bridge, config_option[0] == '\0' ? NULL : config_option, NULL};
  char *environment[] = {timeout_variable(), NULL};
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  if (posix_spawn_file_actions_init(&actions) != 0) return false;
  bool is_started = false;
  pid_t child;
  if (posix_spawnattr_init(&attributes) == 0) {
    detach(&attributes);
    posix_spawn_file_actions_adddup2(&actions, socket, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, socket, STDOUT_FILENO);
    close_inherited(&actions);
    int error = posix_spawn(&child, bridge, &actions, &attributes, arguments, environment);
    if (error != 0) fprintf(stderr, "Keyspan cannot run %s: %s\n", bridge, strerror(error));
    is_started = error == 0;
    posix_spawnattr_destroy(&attributes);
  }
  posix_spawn_file_actions_destroy(&actions);
  /* the script puts the bridge in the background and exits at once */
  while (is_started && waitpid(child, NULL, 0) < 0 && errno == EINTR) continue;
  return is_started;
}

int bridge_start(void) {
  int ends[2];
  if (!socket_create_pair(ends)) return -1;
  bool is_started = spawn(ends[1]);
  close(ends[1]);
  if (is_started) return ends[0];
  close(ends[0]);
  return -1;
}
#endif
