#define _GNU_SOURCE
#include "bridge.h"

#ifndef BRIDGE
int bridge_start(void) { return -1; }
#else
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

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

/* The environment is empty, because OPENSSL_CONF could make the bridge load this library. */
static bool spawn(int socket) {
  static char path[] = BRIDGE;
  char *arguments[] = {path, NULL}, *environment[] = {NULL};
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
    is_started = posix_spawn(&child, path, &actions, &attributes, arguments, environment) == 0;
    posix_spawnattr_destroy(&attributes);
  }
  posix_spawn_file_actions_destroy(&actions);
  /* the script puts the bridge in the background and exits at once */
  while (is_started && waitpid(child, NULL, 0) < 0 && errno == EINTR) continue;
  return is_started;
}

int bridge_start(void) {
  int ends[2];
#ifdef SOCK_CLOEXEC
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return -1;
#else
  if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return -1;
  for (int i = 0; i < 2; i++) fcntl(ends[i], F_SETFD, FD_CLOEXEC);
#endif
#ifdef SO_NOSIGPIPE
  int yes = 1;
  setsockopt(ends[0], SOL_SOCKET, SO_NOSIGPIPE, &yes, sizeof yes);
#endif
  bool is_started = spawn(ends[1]);
  close(ends[1]);
  if (is_started) return ends[0];
  close(ends[0]);
  return -1;
}
#endif
