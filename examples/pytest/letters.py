"""Envelope encryption: each letter is encrypted under its own data key from KMS."""

import os

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

NONCE_BYTES = 12


def seal(kms, key_id, to, text):
    made = kms.generate_data_key(KeyId=key_id, KeySpec="AES_256", EncryptionContext={"to": to})
    nonce = os.urandom(NONCE_BYTES)
    body = nonce + AESGCM(made["Plaintext"]).encrypt(nonce, text.encode(), None)
    return {"to": to, "key": made["CiphertextBlob"], "body": body}


def open_letter(kms, letter):
    context = {"to": letter["to"]}
    key = kms.decrypt(CiphertextBlob=letter["key"], EncryptionContext=context)["Plaintext"]
    nonce, sealed = letter["body"][:NONCE_BYTES], letter["body"][NONCE_BYTES:]
    return AESGCM(key).decrypt(nonce, sealed, None).decode()
