/*
 * The daemon's TCP port (--pkcs11-port). Whoever uses it cannot run `keyspan doctor` beside the
 * application, so each failure is explained on standard error. The caller serializes these calls.
 */
#ifndef PORT_H
#define PORT_H
#include "address.h"

/*
 * Connects, and presents the version and the secret. Returns the socket, or -1. Sets `is_refused`
 * if trying again will not help: the address is malformed, or its server does not admit us.
 */
int port_connect(const struct address *address, bool *is_refused);

#endif
