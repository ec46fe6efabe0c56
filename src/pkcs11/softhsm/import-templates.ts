// The objects of `keyspan token import`.
import { createPublicKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { CURVES, curveNamed } from '../../core/cryptography/curves.js';
import { octetString, splitElements } from '../../core/cryptography/der.js';
import { computeKeyIdentifier, extractPublicKeyBits } from '../../core/cryptography/spki.js';
import { KeyspanError } from '../../core/errors.js';
import { CKA, CKK, CKO } from '../../core/pkcs11.js';
import { describeKey, readCertificates, readPrivateKey } from '../../core/text/input-keys.js';
import { InputError } from '../../core/text/input-text.js';
import type { P11Attribute, P11Value } from '../../protocol/p11/attributes.js';

interface Material {
  readonly label: string;
  /** in hex; by default the SHA-1 of the public key */
  readonly id?: string | undefined;
  readonly privateKey?: string | undefined;
  readonly certificates?: string | undefined;
}

type Attributes = Partial<Record<keyof typeof CKA, P11Value>>;

const CKC_X_509 = 0;
const EXPLICIT_VERSION = 0xa0;

/**
 * Lists the templates of a key pair and its certificate, which share the label and the id, because
 * applications pair them by those. Other certificates are labelled LABEL-ca-1 and so on.
 * @throws KeyspanError KeyspanUsage
 */
export function listTemplates(material: Material): P11Attribute[][] {
  const { key, chain } = parse(material);
  const own = key ? chain.find((one) => one.checkPrivateKey(key)) : chain[0];
  const publicKey = key ? createPublicKey(key) : own?.publicKey;
  if (!publicKey) throw usage('There is no private key or certificate to import.');
  if (!own && chain.length > 0) throw usage('The private key belongs to none of the certificates.');
  const { label, id } = material;
  const name = { LABEL: Buffer.from(label), ID: id ? Buffer.from(id, 'hex') : identify(publicKey) };
  const issuers = chain
    .filter((one) => one.fingerprint256 !== own?.fingerprint256)
    .map((one, at) => ({
      ...describeCertificate(one),
      LABEL: Buffer.from(`${label}-ca-${at + 1}`),
      ID: identify(one.publicKey),
    }));
  const named = [...(key ? describePair(key) : []), ...(own ? [describeCertificate(own)] : [])];
  return [...named.map((one) => ({ ...one, ...name })), ...issuers].map((attributes) =>
    Object.entries({ TOKEN: true, PRIVATE: false, ...attributes }).map(([type, value]) => ({
      type: CKA[type as keyof typeof CKA],
      value,
    })),
  );
}

const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

function parse({ privateKey, certificates }: Material) {
  try {
    const key = privateKey === undefined ? undefined : readPrivateKey(privateKey);
    return { key, chain: certificates === undefined ? [] : readCertificates(certificates) };
  } catch (error) {
    throw error instanceof InputError ? usage(`Nothing was imported: ${error.message}.`) : error;
  }
}

const exportSpki = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'spki' });
const identify = (key: KeyObject): Buffer => computeKeyIdentifier(exportSpki(key));

/** The private key is sensitive and cannot be extracted, as after `softhsm2-util --import`. */
function describePair(key: KeyObject): Attributes[] {
  const [shared, secret, open] = key.asymmetricKeyType === 'rsa' ? splitRsa(key) : splitEc(key);
  const flags = { PRIVATE: true, SENSITIVE: true, EXTRACTABLE: false, SIGN: true };
  return [
    { CLASS: CKO.PRIVATE_KEY, ...flags, ...shared, ...secret },
    { CLASS: CKO.PUBLIC_KEY, VERIFY: true, ...shared, ...open },
  ];
}

type Halves = [shared: Attributes, secret: Attributes, open: Attributes];

function splitRsa(key: KeyObject): Halves {
  const jwk = key.export({ format: 'jwk' });
  const read = (name: keyof typeof jwk): Buffer => Buffer.from(jwk[name] as string, 'base64url');
  const numbers = {
    PRIVATE_EXPONENT: read('d'),
    PRIME_1: read('p'),
    PRIME_2: read('q'),
    EXPONENT_1: read('dp'),
    EXPONENT_2: read('dq'),
    COEFFICIENT: read('qi'),
  };
  return [
    { KEY_TYPE: CKK.RSA, MODULUS: read('n'), PUBLIC_EXPONENT: read('e') },
    { ...numbers, DECRYPT: true, UNWRAP: true },
    { ENCRYPT: true, WRAP: true },
  ];
}

function splitEc(key: KeyObject): Halves {
  const isEdwards = key.asymmetricKeyType === 'ed25519';
  const curve = isEdwards ? 'ed25519' : curveNamed(key.asymmetricKeyDetails?.namedCurve);
  if (!curve)
    throw usage(`Only RSA, EC and Ed25519 keys can be imported, not ${describeKey(key)}.`);
  return [
    { KEY_TYPE: isEdwards ? CKK.EC_EDWARDS : CKK.EC, EC_PARAMS: CURVES[curve].parameters },
    { VALUE: key.export({ format: 'raw-private' }), DERIVE: !isEdwards },
    { EC_POINT: octetString(extractPublicKeyBits(exportSpki(createPublicKey(key)))) },
  ];
}

function describeCertificate({ raw }: X509Certificate): Attributes {
  const fields = splitElements(splitElements(raw)[0] ?? raw);
  const [SERIAL_NUMBER, , ISSUER, , SUBJECT] = fields.slice(
    Number(fields[0]?.[0] === EXPLICIT_VERSION),
  );
  const kind = { CLASS: CKO.CERTIFICATE, CERTIFICATE_TYPE: CKC_X_509 };
  return { ...kind, SERIAL_NUMBER, ISSUER, SUBJECT, VALUE: raw };
}
