"""A server that works on two requests at once. It never logs in again, and always exits with 0."""

from contextlib import suppress

from application import Failure, call, connect, do_generate, do_init, do_open, do_sign

call("C_Initialize", None)
connect()
do_open("b")
do_generate("a", on_token=True)
for step in [do_init, do_sign] * 6:
    for session in "ab":
        with suppress(Failure):
            step(session)
