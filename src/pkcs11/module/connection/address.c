#define _GNU_SOURCE
#include "address.h"
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "home.h"

#ifndef CONFIGURATION
#define CONFIGURATION "/etc/keyspan/pkcs11.conf"
#endif
#define FILE_MAX 4096
#define SOCKET_NAME "/pkcs11.sock"

/* Reads an environment variable; an empty one counts as unset. Setuid programs ignore it. */
static const char *variable(const char *name) {
#ifdef __linux__
  const char *value = secure_getenv(name);
#else
  const char *value = issetugid() ? NULL : getenv(name);
#endif
  return value != NULL && *value != '\0' ? value : NULL;
}

/* Reads a short file as text. */
static bool read_file(const char *path, char text[FILE_MAX], uid_t *owner) {
  int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file < 0) return false;
  struct stat about;
  bool is_file = fstat(file, &about) == 0 && S_ISREG(about.st_mode);
  size_t length = 0;
  ssize_t got = 1;
  while (is_file && got > 0 && length < FILE_MAX - 1) {
    got = read(file, text + length, FILE_MAX - 1 - length);
    if (got > 0) length += (size_t)got;
  }
  close(file);
  text[length] = '\0';
  if (owner != NULL && is_file) *owner = about.st_uid;
  return is_file && got >= 0;
}

static bool append(struct address *address, const char *text, size_t count) {
  size_t length = strlen(address->path);
  if (count >= sizeof address->path - length) {
    address->path[0] = '\0';
    return false;
  }
  memcpy(address->path + length, text, count);
  address->path[length + count] = '\0';
  return true;
}

/* Reads the text that follows `prefix` in a record, up to its closing quote. */
static bool read_field(const char *record, const char *prefix, char value[FILE_MAX]) {
  const char *at = strstr(record, prefix);
  if (at == NULL) return false;
  for (at += strlen(prefix); *at != '"'; at++) {
    if (*at == '\\') at++;
    /* any other escape is a control character, which these paths never contain */
    if (*at == '\0' || (at[-1] == '\\' && strchr("\\\"/", *at) == NULL)) return false;
    *value++ = *at;
  }
  *value = '\0';
  return true;
}

enum place { NO_HOME, THIS_HOME, ANOTHER_HOME };

/* A folder counts as another home if it has the entry `sign`. */
static enum place find_place(const char *folder, const char *sign, const char *home) {
  char path[FILE_MAX];
  struct stat other, own;
  if (stat(folder, &other) != 0 || stat(home, &own) != 0) return NO_HOME;
  if (other.st_dev == own.st_dev && other.st_ino == own.st_ino) return THIS_HOME;
  int length = snprintf(path, sizeof path, "%s/%s", folder, sign);
  bool has_sign = length > 0 && length < (int)sizeof path && stat(path, &other) == 0;
  return has_sign ? ANOTHER_HOME : NO_HOME;
}

/* Whether the record was copied from another home, by the rule of src/home/copy-rule.ts. */
static bool is_copy(const char *record, const char *home) {
  static const char PID[] = "\"pid\":";
  char folder[FILE_MAX];
  enum place named = NO_HOME, working = NO_HOME;
  if (read_field(record, "\"home\":\"", folder)) named = find_place(folder, "secrets", home);
  const char *pid = strstr(record, PID);
  if (pid != NULL) {
    pid += sizeof PID - 1;
    snprintf(folder, sizeof folder, "/proc/%.*s/cwd", (int)strspn(pid, "0123456789"), pid);
    working = find_place(folder, "daemon.json", home);
  }
  if (named == THIS_HOME || working == THIS_HOME) return false;
  return named == ANOTHER_HOME || working == ANOTHER_HOME;
}

/* Reads the socket's folder from a running daemon's record: {"v":1,...,"runtime":"FOLDER"}. */
static void read_record(const char *home, struct address *address) {
  char path[FILE_MAX], text[FILE_MAX];
  int length = snprintf(path, sizeof path, "%s/daemon.json", home);
  if (length < 0 || length >= (int)sizeof path) return;
  if (!read_file(path, text, &address->owner)) return;
  if (is_copy(text, home) || !read_field(text, "\"runtime\":\"", path)) return;
  if (!append(address, path, strlen(path))) return;
  address->is_owned = append(address, SOCKET_NAME, sizeof SOCKET_NAME - 1);
}

/* Looks in a folder below ~. Without HOME, the home directory comes from the user database. */
static void read_home(const char *folder, struct address *address) {
  char path[FILE_MAX], entry[FILE_MAX];
  struct passwd user, *found = NULL;
  const char *home = variable("HOME");
  if (home == NULL && getpwuid_r(getuid(), &user, entry, sizeof entry, &found) == 0 && found) {
    home = found->pw_dir;
  }
  if (home == NULL) return;
  int length = snprintf(path, sizeof path, "%s/%s", home, folder);
  if (length > 0 && length < (int)sizeof path) read_record(path, address);
}

/* Reads the line `socket = PATH` from the configuration file. */
static void read_configuration(struct address *address) {
  char text[FILE_MAX];
  if (!read_file(CONFIGURATION, text, NULL)) return;
  for (char *rest, *line = strtok_r(text, "\r\n", &rest); line != NULL;
       line = strtok_r(NULL, "\r\n", &rest)) {
    int at = 0;
    if (sscanf(line, " socket = %n", &at) != 0 || at == 0) continue;
    size_t length = strlen(line + at);
    while (length > 0 && strchr(" \t", line[at + length - 1]) != NULL) length--;
    append(address, line + at, length);
    return;
  }
}

bool find_address(unsigned turn, struct address *address) {
  memset(address, 0, sizeof *address);
  if (own_home() != NULL) {
    read_record(own_home(), address);
    return turn == 0;
  }
  const char *socket = variable("KEYSPAN_PKCS11_SOCKET");
  const char *host_port = variable("KEYSPAN_PKCS11_ADDRESS");
  if (host_port != NULL) {
    const char *secret = variable("KEYSPAN_PKCS11_SECRET");
    snprintf(address->host_port, sizeof address->host_port, "%s", host_port);
    snprintf(address->secret, sizeof address->secret, "%s", secret == NULL ? "" : secret);
    return turn == 0;
  }
  const char *home = variable("KEYSPAN_HOME");
  if (turn > 1 || (turn == 1 && (socket != NULL || home != NULL))) return false;
  if (turn == 1) {
    read_configuration(address);
  } else if (socket != NULL) {
    append(address, socket, strlen(socket));
  } else if (home == NULL) {
    read_home(".keyspan", address);
  } else if (strncmp(home, "~/", 2) == 0) {
    read_home(home + 2, address);
  } else {
    read_record(home, address);
  }
  return true;
}
