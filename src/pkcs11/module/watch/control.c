#define _GNU_SOURCE
#include "control.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "library.h"

#define PAGE_MAX 65536

/*
 * The file is mapped over a page of this array. So it can be replaced while other threads read it,
 * and it is unmapped only with the module.
 */
static char pages[2 * PAGE_MAX];
static struct control none;
struct control *control = &none;

/* what the variables or the switch say; the secret is empty if they do not have it */
static struct daemon given = {.endpoint.sun_family = AF_UNIX};

static void read_variable(const char *entry) {
  unsigned owner;
  char secret[WATCH_SECRET_CHARS + 2];
  static const char SOCKET[] = "KEYSPAN_SOFTHSM_SOCKET=";
  if (strncmp(entry, SOCKET, sizeof SOCKET - 1) == 0) {
    snprintf(given.endpoint.sun_path, sizeof given.endpoint.sun_path, "%s",
             entry + sizeof SOCKET - 1);
  } else if (sscanf(entry, "KEYSPAN_SOFTHSM_SECRET=%u:%33[0-9a-f]", &owner, secret) == 2 &&
             strlen(secret) == WATCH_SECRET_CHARS) {
    given.owner = owner;
    strcpy(given.secret, secret);
  }
}

/*
 * The audit library redirects by the environment with which the process started, and the program
 * may have cleared its variables since.
 */
static void read_initial_variables(void) {
  FILE *file = fopen("/proc/self/environ", "re");
  if (file == NULL) return;
  char *entry = NULL;
  size_t size = 0;
  while (getdelim(&entry, &size, '\0', file) > 0) read_variable(entry);
  free(entry);
  fclose(file);
}

/* This runs on loading, because worker processes may lose their environment. */
__attribute__((constructor)) static void read_variables(void) {
  control = (struct control *)(pages + -(uintptr_t)pages % PAGE_MAX);
  given.owner = geteuid();
  if (getuid() != geteuid() || getgid() != getegid()) return;
  for (char **entry = environ; entry != NULL && *entry != NULL; entry++) {
    if (strncmp(*entry, "KEYSPAN_", 8) == 0) read_variable(*entry);
  }
  if (given.endpoint.sun_path[0] == '\0') read_initial_variables();
}

/* The library that `keyspan softhsm install` writes calls this before any other function. */
EXPORTED void keyspan_use_socket(const char *socket, uid_t owner, const char *library) {
  library_load(library);
  if (strcmp(socket, given.endpoint.sun_path) == 0) return;
  given = (struct daemon){.endpoint.sun_family = AF_UNIX, .owner = owner};
  snprintf(given.endpoint.sun_path, sizeof given.endpoint.sun_path, "%s", socket);
}

/* Opens a file beside the socket. Anyone can create a folder in /tmp, so it checks the owner. */
static int open_own(const struct daemon *daemon, const char *name, int mode, struct stat *status) {
  const char *socket = daemon->endpoint.sun_path, *slash = strrchr(socket, '/');
  char path[sizeof daemon->endpoint.sun_path + sizeof daemon->secret];
  if (slash == NULL) return -1;
  snprintf(path, sizeof path, "%.*s/%s", (int)(slash - socket), socket, name);
  int file = open(path, mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (file < 0 || (fstat(file, status) == 0 && status->st_uid == daemon->owner)) return file;
  close(file);
  return -1;
}

/* The daemon's own user and root need no variable. Their file also has the newest secret. */
static void read_secret(struct daemon *daemon) {
  struct stat status;
  int file = open_own(daemon, WATCH_SECRET_FILE, O_RDONLY, &status);
  if (file < 0) return;
  if (read(file, daemon->secret, WATCH_SECRET_CHARS) != WATCH_SECRET_CHARS) daemon->secret[0] = 0;
  close(file);
}

bool control_open(struct daemon *found) {
  *found = given;
  read_secret(found);
  struct stat status;
  int file = found->secret[0] == '\0' ? -1 : open_own(found, found->secret, O_RDWR, &status);
  if (file < 0) return false;
  bool is_mapped = status.st_size >= (off_t)sizeof *control &&
                   mmap(control, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED,
                        file, 0) != MAP_FAILED;
  close(file);
  /* a worker that has given up its rights cannot read the secret again */
  if (is_mapped) given = *found;
  return is_mapped;
}
