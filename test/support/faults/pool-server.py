"""A server with a pool of two sessions. It drops a request that fails, and always exits with 0.

Its argument says what it does after an error: `nothing`, `reconnect` or `reinitialize`.
"""

import sys

from application import Failure, call, connect, do_init, do_open, do_sign

remedy = sys.argv[1]
call("C_Initialize", None)
is_connected = False
# the failure hits the third request, and the key belongs to session a
for session in "ba" * 6:
    try:
        if not is_connected:
            connect()
            do_open("b")
        is_connected = True
        do_init(session)
        do_sign(session)
    except Failure as failure:
        print("\033[31mERROR\033[0m in", failure.args[1])
        is_connected = remedy == "nothing"
        if remedy == "reinitialize":
            call("C_Finalize", None)
            call("C_Initialize", None)
