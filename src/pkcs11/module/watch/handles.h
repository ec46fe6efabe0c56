/* Object handles that an injected failure has ended, but that the library may still accept. */
#ifndef HANDLES_H
#define HANDLES_H
#include "watched-call.h"

enum ending {
  /* the object is lost, but could not be destroyed, so searches must leave it out */
  HIDDEN = 1,
  /* the object is still on the token, and the program must find it again */
  STALE
};

/* Needs `library_lock`. */
void handles_end(CK_SLOT_ID slot, CK_OBJECT_HANDLE handle, enum ending ending);

typedef CK_RV (*library_caller)(any_function, const CK_ULONG *words);

/* Makes the call as if the library had ended those handles itself. */
CK_RV handles_call(struct watched_call *call, library_caller call_library);

/* Lists the objects that a successful call has created, and returns their number. */
size_t handles_list_created(const struct watched_call *call, CK_OBJECT_HANDLE into[2]);

#endif
