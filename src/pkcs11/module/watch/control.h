/* Finds the daemon, and maps the file in which it says what it wants. */
#ifndef CONTROL_H
#define CONTROL_H
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/un.h>
#include "tables.h"

/* See src/protocol/p11/watch.ts. */
struct control {
  atomic_uint flags, epoch;
  /* the numbers of records that programs could not send, and of questions without an answer */
  atomic_uint lost, unanswered;
  /* the daemon counts while it runs; a program notes here, plus 1, where it has got stuck */
  atomic_uint beat, stalled;
  atomic_uint asked[WATCH_ASKED_WORDS];
  /* how many greetings programs have sent */
  atomic_uint greetings;
};

/* All zeros until a file is mapped. */
extern struct control *control;

struct daemon {
  struct sockaddr_un endpoint;
  char secret[WATCH_SECRET_CHARS + 1];
  /* the user who runs it */
  uid_t owner;
};

/* Maps the control file of the daemon that should be running. Returns false if there is none. */
bool control_open(struct daemon *found);

#endif
