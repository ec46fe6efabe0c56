"""Keyspan, an emulator of AWS CloudHSM and KMS, for Python's tests."""

from keyspan._engine import KeyspanError
from keyspan._installation import Account, Clock, Fault, Hsm, Keyspan, Request, Token, start

__all__ = [
    "Account",
    "Clock",
    "Fault",
    "Hsm",
    "Keyspan",
    "KeyspanError",
    "Request",
    "Token",
    "start",
]
