/* The connection to the daemon. Nothing here can make a call fail. */
#ifndef LINK_H
#define LINK_H
#include "bytes.h"
#include "watched-call.h"

/* What the daemon wants for a call, as WATCH_ flags, or 0 if there is none. It may connect. */
unsigned link_wishes(enum call_id id);

/* Starts a message, and returns the position that `link_end_message` needs. */
size_t link_begin_message(struct buffer *to, unsigned kind);
void link_end_message(struct buffer *to, size_t begin);

/* Sends messages. A record at their end counts as lost if that fails, or if `all` is full. */
bool link_send(const struct buffer *all, bool has_record);

/* Notes that the program can call the library unseen, which fails a check or a drill. */
void link_note_unwatched(void);

/* Changes whenever the daemon may have missed what it was told about objects. */
unsigned link_generation(void);

/* Makes the next message tell the daemon about the sessions, or also about the token directory. */
void link_note_sessions(void);
void link_note_directory(void);

struct answer {
  /* CKR_OK lets the call go on, or keep its result */
  CK_RV rv;
  /* LOSES_ flags */
  unsigned losses;
};

/* Asks whether a call may be made, and gives it its number. Without an answer, it may. */
struct answer link_ask_before(struct watched_call *call);

/* Tells the daemon how that call went, and asks whether its result stands. */
struct answer link_ask_after(const struct watched_call *call);

/* Disconnects, after C_Finalize. */
void link_close(void);

#endif
