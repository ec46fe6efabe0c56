// Finds what CloudHSM refuses in the template of a new object. Pure.
import { CKA, CKK } from '../../../core/pkcs11.js';
import type { Detail, Detectors } from '../../../protocol/rules/cloudhsm-rules.js';
import { SECRET_MIN_BYTES } from '../../../protocol/rules/fips.js';
import { isKeyClass, LABEL_MAX_CHARS } from '../../../protocol/hsm/objects.js';
import { nameAttribute, nameCurve, nameKeyType } from '../../../protocol/p11/names.js';
import { countModulusBits } from '../key-material.js';
import { CKD_NULL } from '../operations/parameters.js';
import { checkRsaBits, type Template } from '../template.js';
import { findColumn, getCell, type Cell, type KeyCategory } from './attribute-tables.js';
import type { NewObject } from './creation.js';
import { adviseOnKeySize, adviseOnKeyType } from './key-advice.js';

const KIND_NAMES: Readonly<Record<KeyCategory, string>> = {
  'ec-priv': 'an EC private key',
  'ec-pub': 'an EC public key',
  'rsa-priv': 'an RSA private key',
  'rsa-pub': 'an RSA public key',
  'mldsa-priv': 'an ML-DSA private key',
  'mldsa-pub': 'an ML-DSA public key',
  aes: 'an AES key',
  des3: 'a 3DES key',
  generic: 'a generic secret',
};

/** The flags that are fixed for certificates (User Guide, "Certificate storage attributes"). */
const CERTIFICATE_FLAGS: readonly (readonly [type: number, only: boolean])[] = [
  [CKA.TOKEN, true],
  [CKA.MODIFIABLE, true],
  [CKA.DESTROYABLE, true],
  [CKA.PRIVATE, false],
  [CKA.COPYABLE, false],
  [CKA.TRUSTED, false],
];

const isCertificate = ({ call, class: of }: NewObject): boolean =>
  call === 'C_CreateObject' && of === 'certificate';

const namePlace = ({ call, kind }: NewObject): string =>
  `in ${kind ? `${call} for ${KIND_NAMES[kind]}` : 'a certificate'}`;

export const adviseRemoving = (type: number): string =>
  `Remove ${nameAttribute(type)} from the template.`;

const CIPHER_USES: readonly number[] = [CKA.ENCRYPT, CKA.DECRYPT, CKA.WRAP, CKA.UNWRAP];

/** Some tools import an AES key as a generic secret, unless they are told its type. */
function adviseOnCell({ template }: NewObject, type: number): string {
  const isGeneric = template.value(CKA.KEY_TYPE) === CKK.GENERIC_SECRET;
  if (!isGeneric || !CIPHER_USES.includes(type) || template.value(type) !== true) {
    return adviseRemoving(type);
  }
  const name = nameAttribute(type);
  return `If this is an AES key, set CKA_KEY_TYPE to CKK_AES. Otherwise, remove ${name}.`;
}

/** Lists the attributes of a template that have this cell in the call's table. */
function findInCell(object: NewObject, cell: Cell): (Detail & { attribute: number })[] {
  const column = findColumn(object.call, object.kind);
  return [...object.template.types]
    .filter((type) => column && getCell(column, type) === cell)
    .map((type) => ({
      subject: `${nameAttribute(type)} ${namePlace(object)}`,
      advice: adviseOnCell(object, type),
      attribute: type,
    }));
}

function findFlag({ class: of, template }: NewObject, type: number, only: boolean): Detail[] {
  if (template.flag(type) !== !only) return [];
  const subject = `${nameAttribute(type)}=${!only} on a ${of.replace('-', ' ')}`;
  return [{ subject, attribute: type }];
}

const findCertificateFlags = (object: NewObject): Detail[] =>
  CERTIFICATE_FLAGS.flatMap(([type, only]) =>
    findFlag(object, type, only).map((found) => ({
      ...found,
      reason: `on CloudHSM, ${nameAttribute(type)} is ${only} for every certificate`,
      advice: `Set ${nameAttribute(type)} to ${only} in the certificate's template.`,
    })),
  );

const findFalse = (object: NewObject, type: number): Detail[] =>
  findColumn(object.call, object.kind)?.get(type) === 'true-only'
    ? findFlag(object, type, true)
    : [];

function findMissing(object: NewObject): Detail[] {
  const cells = [...(findColumn(object.call, object.kind) ?? [])];
  const required = cells.flatMap(([type, cell]) => (cell === 'required' ? type : []));
  return (isCertificate(object) ? [CKA.SUBJECT] : required)
    .filter((type) => !object.template.has(type))
    .map((type) => ({
      subject: `no ${nameAttribute(type)} ${namePlace(object)}`,
      advice: `Add ${nameAttribute(type)} to the template.`,
    }));
}

/** The library leaves the size of an imported private key to the HSM, which has only one error. */
function findRsaImport({ call, kind, template }: NewObject): Detail | undefined {
  const modulus = call === 'C_CreateObject' && kind === 'rsa-priv' && template.bytes(CKA.MODULUS);
  if (!modulus) return undefined;
  const bits = countModulusBits(modulus);
  const sizes = checkRsaBits(bits);
  if (!sizes) return undefined;
  const subject = `CKA_MODULUS has ${bits} bits`;
  return {
    rv: 'FUNCTION_FAILED',
    subject,
    reason: `on CloudHSM, ${sizes}`,
    ...adviseOnKeySize(kind),
  };
}

export const LABEL_DETECTORS = {
  'label-length': ({ template }: { readonly template: Template }) => {
    const { length } = Buffer.from(template.bytes(CKA.LABEL) ?? []).toString('utf8');
    return length > LABEL_MAX_CHARS && { subject: `CKA_LABEL has ${length} characters` };
  },
} satisfies Detectors<never>;

/** These throw a P11Failure if an attribute that they read is malformed. */
export const TEMPLATE_DETECTORS: Detectors<NewObject> = {
  'object-class': (object) =>
    !isKeyClass(object.class) && !isCertificate(object) && { subject: `a ${object.class} object` },
  'key-type': ({ call, class: of, kind, template }) => {
    if (!isKeyClass(of) || findColumn(call, kind)) return false;
    const type = template.requireNumber(CKA.KEY_TYPE);
    const subject = `a ${of.replace('-', ' ')} of the type ${nameKeyType(type)} in ${call}`;
    return { subject, ...adviseOnKeyType(of, type, call) };
  },
  'always-private': (object) => findFalse(object, CKA.PRIVATE),
  'always-sensitive': (object) => findFalse(object, CKA.SENSITIVE),
  'attribute-read-only': (object) => findInCell(object, 'read-only'),
  'attribute-unknown': (object) => findInCell(object, 'unknown'),
  'attribute-misplaced': (object) =>
    findInCell(object, 'refused').map((found) =>
      // the only refused cell that was measured, and its code is not the one in the guide
      object.call === 'C_UnwrapKey' && found.attribute === CKA.VALUE_LEN
        ? { ...found, rv: 'ATTRIBUTE_TYPE_INVALID' }
        : found,
    ),
  'certificate-flags': (object) => isCertificate(object) && findCertificateFlags(object),
  'attribute-missing': findMissing,
  'label-length': (object) => isKeyClass(object.class) && LABEL_DETECTORS['label-length'](object),
  'ecdh-secret-extractable': ({ mechanism, template }) =>
    mechanism?.parameter?.kind === 'ecdh' &&
    mechanism.parameter.kdf === CKD_NULL &&
    template.flag(CKA.EXTRACTABLE) === false && { attribute: CKA.EXTRACTABLE },
  'key-size': findRsaImport,
  'fips-ed25519': ({ template }) => {
    const curve = template.bytes(CKA.EC_PARAMS);
    return curve && nameCurve(curve) === 'ed25519' && { subject: 'an Ed25519 key' };
  },
  'fips-short-secret': ({ call, kind, template }) => {
    const length = call === 'C_GenerateKey' && kind === 'generic' && template.number(CKA.VALUE_LEN);
    if (!length || length >= SECRET_MIN_BYTES) return false;
    return { subject: `a generic secret of less than ${SECRET_MIN_BYTES} bytes` };
  },
  'derive-on-public-key': ({ class: of, template }) =>
    of === 'public-key' && template.value(CKA.DERIVE) === true,
};
