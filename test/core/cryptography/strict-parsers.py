"""Reads the keys, certificates and signatures that leave Keyspan with `cryptography`, whose DER
parser is strict. It prints the name of each item.

Usage: keyspan run --cloudhsm --xks-port 0 -- python strict-parsers.py keyspan
"""

import base64
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import warnings
from pathlib import Path
from urllib.parse import urlsplit

import botocore.session
import pkcs11
from cryptography import x509
from cryptography.hazmat import asn1
from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.utils import CryptographyDeprecationWarning
from pkcs11 import MGF, Attribute, KeyType, Mechanism
from pkcs11.attributes import AttributeMapper
from pkcs11.mechanisms import MLDSAParameterSet, MLKEMParameterSet

# it warns about encodings that a later version will refuse
warnings.simplefilter("error", CryptographyDeprecationWarning)

CKA_PUBLIC_KEY_INFO = 0x129  # python-pkcs11 lacks it
KEYSPAN = sys.argv[1:]
MESSAGE = b"hello"
OAEP = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
PSS = padding.PSS(padding.MGF1(hashes.SHA256()), 32)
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


@asn1.sequence
class Pkcs8:
    version: int
    algorithm: asn1.TLV
    key: bytes


@asn1.sequence
class SeedAndExpandedKey:
    seed: bytes
    expanded: bytes


def check_post_quantum_pair(name, pkcs8, public_key):
    """`cryptography` loads only the seed form of RFC 9881, so parse the key and convert it."""
    parsed = asn1.decode_der(Pkcs8, pkcs8)
    seed = asn1.decode_der(SeedAndExpandedKey, parsed.key).seed
    parsed.key = bytes([0x80, len(seed)]) + seed
    check_pair(name, asn1.encode_der(parsed), public_key)


def check_data_key_pairs(kms):
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    # `cryptography` lacks the first two, and an RSA-4096 key takes seconds
    skipped = {"SM2", "ML_KEM_512", "RSA_4096"}
    for spec in sorted(set(kms.meta.service_model.shape_for("DataKeyPairSpec").enum) - skipped):
        pair = kms.generate_data_key_pair(KeyId=key, KeyPairSpec=spec)
        public_key = serialization.load_der_public_key(pair["PublicKey"])
        check_pair(f"data key pair {spec}", pair["PrivateKeyPlaintext"], public_key)
        decrypted = kms.decrypt(CiphertextBlob=pair["PrivateKeyCiphertextBlob"])
        assert decrypted["Plaintext"] == pair["PrivateKeyPlaintext"]


def check_signatures(kms):
    for spec, algorithm, *scheme in [
        ("RSA_2048", "RSASSA_PKCS1_V1_5_SHA_256", padding.PKCS1v15(), hashes.SHA256()),
        ("RSA_2048", "RSASSA_PSS_SHA_256", PSS, hashes.SHA256()),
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


def generate_pair(label, kind):
    labels = f"--public-label {label}.pub --private-label {label}"
    cli(f"key generate-asymmetric-pair {kind} {labels} --private-attributes sign=true")
    cli(f"key generate-file --encoding pem --path {label}.pub --filter attr.label={label}.pub")


def read_public_key(label):
    return serialization.load_pem_public_key(Path(f"{label}.pub").read_bytes())


def check_wrapped_keys(session):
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
        generate_pair(label, kind)
        check_pair(f"wrapped {label}", export(label), read_public_key(label))

    generate_pair("ml-dsa", "ml-dsa --mldsa-algorithm ML-DSA-44")
    check_post_quantum_pair("wrapped ml-dsa", export("ml-dsa"), read_public_key("ml-dsa"))
    for size in [*MLDSAParameterSet, MLKEMParameterSet.ML_KEM_768, MLKEMParameterSet.ML_KEM_1024]:
        public, private = session.generate_keypair(
            KeyType.ML_DSA if isinstance(size, MLDSAParameterSet) else KeyType.ML_KEM,
            public_template={Attribute.PARAMETER_SET: size},
            private_template={Attribute.EXTRACTABLE: True},
        )
        data = session.get_key(label="aes").wrap_key(private, mechanism=Mechanism.AES_KEY_WRAP_KWP)
        pkcs8 = keywrap.aes_key_unwrap_with_padding(aes, data)
        public_key = serialization.load_der_public_key(public[CKA_PUBLIC_KEY_INFO])
        check_post_quantum_pair(f"wrapped {size.name}", pkcs8, public_key)

    data = wrap("cloudhsm-aes-gcm --tag-length-bits 128", "secp256r1", "aes")
    assert AESGCM(aes).decrypt(data[:12], data[12:], None) == export("secp256r1")


def verify_hsm_signature(label, signature, scheme):
    public_key = read_public_key(label)
    if isinstance(public_key, ec.EllipticCurvePublicKey):
        # an HSM returns r and s side by side, each padded to the size of the curve
        size = (public_key.key_size + 7) // 8
        assert len(signature) == 2 * size
        r, s = int.from_bytes(signature[:size]), int.from_bytes(signature[size:])
        signature = utils.encode_dss_signature(r, s)
    public_key.verify(signature, MESSAGE, *scheme)


def check_hsm_signatures(session):
    """Signs through cloudhsm-cli and PKCS #11, with the keys of `check_wrapped_keys`."""
    Path("message").write_bytes(MESSAGE)
    sha256, sha512 = hashes.SHA256(), hashes.SHA512()
    hashed = "--hash-function sha256"
    salted = f"{hashed} --mgf mgf1-sha256 --salt-length 32"
    parameters = {Mechanism.SHA256_RSA_PKCS_PSS: (Mechanism.SHA256, MGF.SHA256, 32)}
    for label, command, mechanism, *scheme in [
        ("rsa", f"rsa-pkcs {hashed}", Mechanism.SHA256_RSA_PKCS, padding.PKCS1v15(), sha256),
        ("rsa", f"rsa-pkcs-pss {salted}", Mechanism.SHA256_RSA_PKCS_PSS, PSS, sha256),
        ("secp256r1", f"ecdsa {hashed}", Mechanism.ECDSA_SHA256, ec.ECDSA(sha256)),
        ("secp521r1", "ecdsa --hash-function sha512", Mechanism.ECDSA_SHA512, ec.ECDSA(sha512)),
        ("ed25519", "ed25519", Mechanism.EDDSA),
        ("ml-dsa", "ml-dsa --hash-function shake256 --data-type raw", Mechanism.ML_DSA),
    ]:
        print(f"signature {label} {mechanism.name}")
        signed = cli(f"crypto sign {command} --key-filter attr.label={label} --data-path message")
        verify_hsm_signature(label, base64.b64decode(signed["signature"]), scheme)
        key = session.get_key(label=label)
        signed = key.sign(MESSAGE, mechanism=mechanism, mechanism_param=parameters.get(mechanism))
        verify_hsm_signature(label, signed, scheme)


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


def check_server_certificates():
    endpoints = json.loads(run(KEYSPAN, "status --json"))["endpoints"]
    context = ssl.create_default_context(cafile=os.environ["KEYSPAN_CA"])
    context.verify_flags |= ssl.VERIFY_X509_STRICT  # the default since Python 3.13
    context.load_cert_chain(os.environ["KEYSPAN_CERTIFICATE"], os.environ["KEYSPAN_PRIVATE_KEY"])
    for name, url in [
        ("AWS endpoint", urlsplit(endpoints["aws"])),
        ("ENI", urlsplit(endpoints["websocket"][0])),
        ("XKS proxy", urlsplit(endpoints["xks"])),
    ]:
        connection = socket.create_connection((url.hostname, url.port))
        with context.wrap_socket(connection, server_hostname=url.hostname) as tls:
            check_pem(name, ssl.DER_cert_to_PEM_cert(tls.getpeercert(binary_form=True)).encode())


client = connect("kms")
check_data_key_pairs(client)
check_signatures(client)
check_import_parameters(client)
token = pkcs11.lib(os.environ["KEYSPAN_PKCS11_MODULE"]).get_token()
mapper = AttributeMapper()
mapper.register_handler(CKA_PUBLIC_KEY_INFO, bytes, bytes)
with token.open(user_pin=os.environ["KEYSPAN_P11_PIN"], attribute_mapper=mapper) as logged_in:
    check_wrapped_keys(logged_in)
    check_hsm_signatures(logged_in)
check_server_certificates()
check_certificates()
