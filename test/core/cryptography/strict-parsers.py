"""Reads the keys, certificates and signatures that leave Keyspan with `cryptography`, whose DER
parser is strict. It prints the name of each item.

Usage: keyspan run --cloudhsm -- python strict-parsers.py keyspan
"""

import base64
import json
import os
import re
import subprocess
import sys
import warnings
from pathlib import Path

import botocore.session
from cryptography import x509
from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.utils import CryptographyDeprecationWarning

# it warns about encodings that a later version will refuse
warnings.simplefilter("error", CryptographyDeprecationWarning)

KEYSPAN = sys.argv[1:]
MESSAGE = b"hello"
OAEP = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
SPKI = serialization.PublicFormat.SubjectPublicKeyInfo


def connect(service):
    session = botocore.session.get_session()
    return session.create_client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def run(program, line):
    done = subprocess.run([*program, *line.split()], capture_output=True, text=True)
    assert done.returncode == 0, f"{line}: {done.stdout}{done.stderr}"
    return done.stdout


def cli(line):
    return json.loads(run(["cloudhsm-cli"], line))["data"]


def check_pair(name, pkcs8, public_key):
    print(name)
    assert serialization.load_der_private_key(pkcs8, None).public_key() == public_key


def check_data_key_pairs(kms):
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    # `cryptography` lacks the first two, and the long RSA keys take seconds
    skipped = {"SM2", "ML_KEM_512", "RSA_3072", "RSA_4096"}
    for spec in sorted(set(kms.meta.service_model.shape_for("DataKeyPairSpec").enum) - skipped):
        pair = kms.generate_data_key_pair(KeyId=key, KeyPairSpec=spec)
        public_key = serialization.load_der_public_key(pair["PublicKey"])
        check_pair(f"data key pair {spec}", pair["PrivateKeyPlaintext"], public_key)
        decrypted = kms.decrypt(CiphertextBlob=pair["PrivateKeyCiphertextBlob"])
        assert decrypted["Plaintext"] == pair["PrivateKeyPlaintext"]


def check_signatures(kms):
    pss = padding.PSS(padding.MGF1(hashes.SHA256()), 32)
    for spec, algorithm, *scheme in [
        ("RSA_2048", "RSASSA_PKCS1_V1_5_SHA_256", padding.PKCS1v15(), hashes.SHA256()),
        ("RSA_2048", "RSASSA_PSS_SHA_256", pss, hashes.SHA256()),
        ("ECC_NIST_P256", "ECDSA_SHA_256", ec.ECDSA(hashes.SHA256())),
        ("ECC_NIST_P384", "ECDSA_SHA_384", ec.ECDSA(hashes.SHA384())),
        ("ECC_NIST_P521", "ECDSA_SHA_512", ec.ECDSA(hashes.SHA512())),
        ("ECC_SECG_P256K1", "ECDSA_SHA_256", ec.ECDSA(hashes.SHA256())),
        ("ECC_NIST_EDWARDS25519", "ED25519_SHA_512"),
        ("ML_DSA_65", "ML_DSA_SHAKE_256"),
    ]:
        print(f"signature {spec} {algorithm}")
        key = kms.create_key(KeySpec=spec, KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
        public_key = serialization.load_der_public_key(kms.get_public_key(KeyId=key)["PublicKey"])
        # the encoding of an ECDSA signature depends on its random numbers
        for _ in range(8):
            signed = kms.sign(KeyId=key, Message=MESSAGE, SigningAlgorithm=algorithm)
            public_key.verify(signed["Signature"], MESSAGE, *scheme)


def check_import_parameters(kms):
    print("wrapping key for imports")
    key = kms.create_key(Origin="EXTERNAL")["KeyMetadata"]["KeyId"]
    parameters = kms.get_parameters_for_import(
        KeyId=key, WrappingAlgorithm="RSAES_OAEP_SHA_256", WrappingKeySpec="RSA_2048"
    )
    serialization.load_der_public_key(parameters["PublicKey"])


def wrap(mechanism, payload, wrapping):
    filters = f"--payload-filter attr.label={payload} --wrapping-filter attr.label={wrapping}"
    return base64.b64decode(cli(f"key wrap {mechanism} {filters}")["wrapped_key_data"])


def check_wrapped_keys():
    own = rsa.generate_private_key(65537, 2048)
    Path("own.pem").write_bytes(own.public_key().public_bytes(serialization.Encoding.PEM, SPKI))
    can_wrap = "--attributes wrap=true"
    cli(f"key import pem --path own.pem --label own --key-type-class rsa-public {can_wrap}")
    cli(f"key generate-symmetric aes --label aes --key-length-bytes 32 {can_wrap}")

    def export(label):
        data = wrap("rsa-aes --hash-function sha256 --mgf mgf1-sha256", label, "own")
        return keywrap.aes_key_unwrap_with_padding(own.decrypt(data[:256], OAEP), data[256:])

    aes = export("aes")
    curves = ["secp224r1", "secp256r1", "secp256k1", "secp384r1", "secp521r1", "ed25519"]
    kinds = {curve: f"ec --curve {curve}" for curve in curves}
    kinds["rsa"] = "rsa --public-exponent 65537 --modulus-size-bits 2048"
    for label, kind in kinds.items():
        labels = f"--public-label {label}.pub --private-label {label}"
        cli(f"key generate-asymmetric-pair {kind} {labels}")
        cli(f"key generate-file --encoding pem --path {label}.pub --filter attr.label={label}.pub")
        public_key = serialization.load_pem_public_key(Path(f"{label}.pub").read_bytes())
        check_pair(f"wrapped {label}", export(label), public_key)

    data = wrap("cloudhsm-aes-gcm --tag-length-bits 128", "secp256r1", "aes")
    assert AESGCM(aes).decrypt(data[:12], data[12:], None) == export("secp256r1")


def check_pem(name, text):
    for block in re.finditer(rb"-----BEGIN ([A-Z ]+)-----.*?-----END \1-----", text, re.DOTALL):
        pem, label = block[0], block[1].decode()
        print(f"{label} {name}")
        if label == "CERTIFICATE REQUEST":
            assert x509.load_pem_x509_csr(pem).is_signature_valid
        elif label == "CERTIFICATE":
            certificate = x509.load_pem_x509_certificate(pem)
            # these parts are parsed only when they are read
            assert certificate.subject and certificate.issuer and certificate.extensions
            assert certificate.public_key() and certificate.serial_number > 0
        else:
            serialization.load_pem_private_key(pem, None)


def check_certificates():
    run(KEYSPAN, "attest --public-key own.pem -o attestation.cbor")
    run(KEYSPAN, "cluster create --hsms 1")
    for cluster in connect("cloudhsmv2").describe_clusters()["Clusters"]:
        for name, pem in cluster["Certificates"].items():
            check_pem(name, pem.encode())
        if cluster["State"] == "UNINITIALIZED":
            run(KEYSPAN, f"cert sign --cluster {cluster['ClusterId']} --out signed")
    for path in [*Path("signed").iterdir(), *Path(os.environ["KEYSPAN_HOME"]).rglob("*")]:
        if path.suffix in {".crt", ".key", ".pem"}:
            check_pem(path.name, path.read_bytes())


client = connect("kms")
check_data_key_pairs(client)
check_signatures(client)
check_import_parameters(client)
check_wrapped_keys()
check_certificates()
