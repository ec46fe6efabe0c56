/* Where the daemon listens. */
#ifndef ADDRESS_H
#define ADDRESS_H
#include <stdbool.h>
#include <sys/types.h>
#include <sys/un.h>

struct address {
  char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
  /* whether the listening process must belong to `owner` or to root */
  bool is_owned;
  uid_t owner;
};

/*
 * Finds the address to try in this `turn`, counting from 0. It comes from KEYSPAN_PKCS11_SOCKET if
 * that is set, or else from the home in KEYSPAN_HOME. Without either, ~/.keyspan is tried first,
 * then /etc/keyspan/pkcs11.conf. Returns false after the last one. The path is empty if a location
 * has no daemon. The build that stands in for SoftHSM2 prefers KEYSPAN_SOFTHSM_SOCKET.
 */
bool find_address(unsigned turn, struct address *address);

#endif
