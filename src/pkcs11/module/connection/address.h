/* Where the daemon listens. */
#ifndef ADDRESS_H
#define ADDRESS_H
#include <stdbool.h>
#include <sys/types.h>
#include <sys/un.h>
#include "tables.h"

struct address {
  char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
  /* whether the listening process must belong to `owner` or to root */
  bool is_owned;
  uid_t owner;
  /* a TCP port in place of the path, as the user wrote it */
  char host_port[272];
  /* one character longer than any valid secret, so that a truncated one cannot match */
  char secret[SECRET_MAX + 2];
};

/*
 * Finds the address to try in this `turn`, counting from 0. It comes from the first that is set of
 * KEYSPAN_PKCS11_ADDRESS, KEYSPAN_PKCS11_SOCKET and KEYSPAN_HOME. Without any, ~/.keyspan is tried
 * first, then /etc/keyspan/pkcs11.conf. Returns false after the last one. The path is empty if a
 * location has no daemon. A home's own copy of the module (`home.h`) looks only there.
 */
bool find_address(unsigned turn, struct address *address);

#endif
