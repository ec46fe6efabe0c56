"""A PKCS #11 application that needs only ctypes.

Without arguments, it makes one call for each line of its input, and prints the result. With
`naive` or `careful`, it signs eight times with a session key, as a service under a drill would.
"""

import ctypes
import os
import sys
import time
from ctypes import POINTER, Structure, byref, c_ulong, c_void_p

# positions in CK_FUNCTION_LIST
FUNCTIONS = {
    "C_Initialize": 0, "C_GetSlotList": 4, "C_OpenSession": 12, "C_CloseSession": 13,
    "C_CloseAllSessions": 14, "C_GetSessionInfo": 15, "C_Login": 18, "C_FindObjectsInit": 26,
    "C_FindObjects": 27, "C_FindObjectsFinal": 28, "C_SignInit": 42, "C_Sign": 43,
    "C_GenerateKeyPair": 59, "C_Finalize": 1,
}
CKA_TOKEN, CKA_SIGN, CKA_VERIFY, CKA_EC_PARAMS = 0x1, 0x108, 0x10A, 0x180
CKM_EC_KEY_PAIR_GEN, CKM_ECDSA = 0x1040, 0x1041
P256 = bytes.fromhex("06082a8648ce3d030107")
RW_SESSION, USER, ALREADY_LOGGED_IN = 6, 1, 0x100


class Attribute(Structure):
    """CK_ATTRIBUTE, and also CK_MECHANISM"""

    _fields_ = [("type", c_ulong), ("value", ctypes.c_char_p), ("length", c_ulong)]


class Failure(Exception):
    pass


library = ctypes.CDLL(os.environ.get("MODULE") or os.environ["KEYSPAN_PKCS11_MODULE"])
table = POINTER(c_void_p)()
library.C_GetFunctionList(byref(table))
sessions = {}
key = c_ulong()


def call(name, *args):
    function = ctypes.CFUNCTYPE(c_ulong)(table[1 + FUNCTIONS[name]])
    rv = function(*(c_ulong(arg) if isinstance(arg, int) else arg for arg in args))
    if rv != 0:
        raise Failure(rv, name)


def template(values):
    attributes = [Attribute(kind, value, len(value)) for kind, value in values.items()]
    return (Attribute * len(values))(*attributes), len(values)


def first_slot():
    slots, count = (c_ulong * 16)(), c_ulong(16)
    call("C_GetSlotList", 1, slots, byref(count))
    return slots[0]


def do_open(name):
    sessions[name] = c_ulong()
    call("C_OpenSession", first_slot(), RW_SESSION, None, None, byref(sessions[name]))


def do_close(name):
    call("C_CloseSession", sessions[name])


def do_closeall(_):
    call("C_CloseAllSessions", first_slot())


def do_login(name):
    pin = os.environ["KEYSPAN_P11_PIN"].encode()
    call("C_Login", sessions[name], USER, pin, len(pin))


def do_generate(name, on_token=False):
    public = template({CKA_TOKEN: b"\0", CKA_EC_PARAMS: P256, CKA_VERIFY: b"\1"})
    private = template({CKA_TOKEN: bytes([on_token]), CKA_SIGN: b"\1"})
    mechanism = byref(Attribute(CKM_EC_KEY_PAIR_GEN))
    call("C_GenerateKeyPair", sessions[name], mechanism, *public, *private, byref(c_ulong()), byref(key))


def do_init(name):
    call("C_SignInit", sessions[name], byref(Attribute(CKM_ECDSA)), key)


def do_sign(name):
    call("C_Sign", sessions[name], bytes(32), 32, ctypes.create_string_buffer(64), byref(c_ulong(64)))


def do_info(name):
    info = (c_ulong * 4)()
    call("C_GetSessionInfo", sessions[name], info)
    return "user" if info[1] in (1, 3) else "public"


def do_count(name):
    """Counts the session objects."""
    found, count = (c_ulong * 16)(), c_ulong()
    call("C_FindObjectsInit", sessions[name], *template({CKA_TOKEN: b"\0"}))
    call("C_FindObjects", sessions[name], found, 16, byref(count))
    call("C_FindObjectsFinal", sessions[name])
    return f"{count.value} objects"


def connect():
    do_closeall(None)
    do_open("a")
    do_login("a")
    do_generate("a")


def serve(attempts):
    is_connected = False
    for _ in range(8):
        for attempt in range(attempts):
            try:
                if not is_connected:
                    connect()
                is_connected = True
                do_init("a")
                do_sign("a")
                break
            except Failure as failure:
                if attempt == attempts - 1:
                    sys.exit("{1} failed with {0:#x}".format(*failure.args))
                is_connected = False
                time.sleep(0.02 * attempt)


if __name__ == "__main__":
    call("C_Initialize", None)
    if len(sys.argv) > 1:
        serve(1 if sys.argv[1] == "naive" else 30)
        sys.exit()
    for line in sys.stdin:
        verb, session = line.split()
        try:
            print(globals()["do_" + verb](session) or 0, flush=True)
        except Failure as failure:
            print(failure.args[0], flush=True)
