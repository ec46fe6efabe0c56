// The kinds of keys in a seed file of local-kms.
import { isMultiRegionKeyId, isStoredKeyId, type KmsKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { deriveSpki, detectPairSpec } from '../../core/cryptography/spki.js';
import { describeKey, readPrivateKey } from '../../core/text/input-keys.js';
import { explainInput } from '../../core/text/input-text.js';
import type { PairSpec } from '../../core/vault.js';
import { readKeyKind, toVaultKeyKind } from '../../aws/kms/formats/key-spec.js';
import { KEY_SPECS, KEY_USAGES } from '../../protocol/aws/kms-fields.js';
import { strictObject } from '../../protocol/file-schemas.js';
import {
  SchemaError,
  anything,
  list,
  object,
  oneOf,
  optional,
  orElse,
  text,
  type Infer,
  type Schema,
} from '../../protocol/schema.js';
import { findMisreading, materialSchema } from './key-material.js';
import { refuseDuplicates, type SeededKey } from './key-schema.js';
import { checked, withSchemaErrors } from './seed-schemas.js';

const ROTATION_DAYS = 365;

/** local-kms sets these fields itself, whatever its seed says. It enables every key. */
const OVERWRITTEN = Object.fromEntries(
  'Arn AWSAccountId CreationDate CustomerMasterKeySpec Enabled KeyManager KeyState'
    .split(' ')
    .map((name) => [name, optional(anything)]),
);

const metadataFields = {
  KeyId: checked<KmsKeyId>(isStoredKeyId, 'at most 64 letters, digits, _, . and -'),
  Description: optional(text({ min: 0, max: 8_192 })),
  Origin: optional(oneOf('AWS_KMS', 'EXTERNAL')),
  KeySpec: optional(oneOf(...KEY_SPECS)),
  KeyUsage: optional(oneOf(...KEY_USAGES)),
};
const metadata: ReturnType<typeof object<typeof metadataFields>> = strictObject({
  ...metadataFields,
  ...OVERWRITTEN,
});
type Metadata = Infer<typeof metadata>;

const ISO_DATE = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?$/i;

/** Seconds since 1970. A time without a zone is in UTC. */
const date: Schema<number> = (value) => {
  const [given = '', zone] = ISO_DATE.exec(typeof value === 'string' ? value : '') ?? [];
  const ms = Date.parse(given.includes(':') && zone === undefined ? `${given}Z` : given);
  if (Number.isNaN(ms)) throw new SchemaError('must be a date such as 2030-01-31T12:00:00Z');
  return ms / 1_000;
};

const secretFields = { Metadata: metadata, BackingKeys: orElse(anything, []) };
const aesSchema = strictObject({ ...secretFields, NextKeyRotation: optional(date) });
const hmacSchema = strictObject(secretFields);

export const aesKey: Schema<SeededKey> = (value) => {
  const { Metadata, BackingKeys, NextKeyRotation: nextRotation } = aesSchema(value);
  const key = secretKey(toKey(Metadata, /^SYMMETRIC/), BackingKeys);
  if (nextRotation === undefined) return key;
  if (Metadata.Origin === 'EXTERNAL') {
    throw new SchemaError('is not valid with Origin EXTERNAL', ['NextKeyRotation']);
  }
  return { ...key, rotationDays: ROTATION_DAYS, nextRotation };
};

export const hmacKey: Schema<SeededKey> = (value) => {
  const { Metadata, BackingKeys } = hmacSchema(value);
  const given = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC', ...Metadata } as const;
  return secretKey(toKey(given, /^HMAC/), BackingKeys);
};

function secretKey(key: SeededKey, BackingKeys: unknown): SeededKey {
  const { spec } = toVaultKeyKind(readKeyKind(key.params));
  const isImported = key.params.Origin === 'EXTERNAL';
  const canRotate = spec === 'AES_256' && !isImported;
  const max = canRotate ? LIMITS.kms_on_demand_rotations_max + 1 : 1;
  const schema = object({ BackingKeys: list(materialSchema(spec), { max }) });
  const materials = schema({ BackingKeys }).BackingKeys;
  if (materials.length === 0 && !isImported) {
    throw new SchemaError('must list at least one key', ['BackingKeys']);
  }
  refuseDuplicates(
    materials.map((one) => Buffer.from(one).toString('latin1')),
    'BackingKeys',
  );
  const objection = findMisreading(spec, [BackingKeys].flat()[0]);
  return { ...key, materials, ...(objection && { objection }) };
}

/** The spec of a key pair comes from its private key. */
const privateKey =
  (specs: RegExp): Schema<{ readonly spec: PairSpec; readonly pkcs8: Uint8Array }> =>
  (value) => {
    const refuse = (reason: string): SchemaError =>
      new SchemaError(`must be an unencrypted private key that fits its section: ${reason}`);
    if (typeof value !== 'string') throw refuse('it is not a string');
    const key = explainInput(() => readPrivateKey(value), refuse);
    const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
    const spec = detectPairSpec(deriveSpki(pkcs8));
    if (spec && specs.test(spec)) return { spec, pkcs8 };
    throw refuse(`it is ${describeKey(key)}`);
  };

const pairKey =
  (specs: RegExp, defaults: Pick<Metadata, 'KeyUsage'> = {}): Schema<SeededKey> =>
  (value) => {
    const schema = strictObject({ Metadata: metadata, PrivateKeyPem: privateKey(specs) });
    const { Metadata, PrivateKeyPem } = schema(value);
    const key = toKey({ ...defaults, ...Metadata, KeySpec: PrivateKeyPem.spec }, specs);
    return { ...key, materials: [PrivateKeyPem.pkcs8] };
  };

export const rsaKey = pairKey(/^RSA/);
export const eccKey = pairKey(/^ECC/, { KeyUsage: 'SIGN_VERIFY' });

const newerSchema = strictObject({
  KeyId: metadataFields.KeyId,
  Metadata: orElse(
    strictObject({
      Description: optional(anything),
      KeySpec: metadataFields.KeySpec,
      KeyUsage: optional(anything),
    }),
    {},
  ),
  NextKeyRotation: optional(anything),
  Material: strictObject({ BackingKeys: optional(anything), PrivateKeyPem: optional(anything) }),
});

/** Version 4 of local-kms has one list for all kinds, with the same fields in other places. */
export const newerKey: Schema<SeededKey> = (value) => {
  const { KeyId, Metadata, Material, ...others } = newerSchema(value);
  const { KeySpec = 'SYMMETRIC_DEFAULT' } = Metadata;
  const older = { ...others, ...Material, Metadata: { ...Metadata, KeyId } };
  if (KeySpec === 'SYMMETRIC_DEFAULT') return aesKey(older);
  return (KeySpec.startsWith('HMAC') ? hmacKey : pairKey(new RegExp(`^${KeySpec}$`)))(older);
};

/**
 * A key without material and aliases.
 * @param specs the key specs of its section
 */
function toKey(given: Metadata, specs: RegExp): SeededKey {
  const { KeyId: id, KeySpec = 'SYMMETRIC_DEFAULT', KeyUsage, Description, Origin } = given;
  if (!specs.test(KeySpec)) {
    throw new SchemaError('does not fit its section', ['Metadata', 'KeySpec']);
  }
  const params = {
    KeySpec,
    ...(KeyUsage !== undefined && { KeyUsage }),
    ...(Description !== undefined && { Description }),
    ...(Origin !== undefined && { Origin }),
    ...(isMultiRegionKeyId(id) && { MultiRegion: true }),
  };
  withSchemaErrors(() => readKeyKind(params));
  return { id, materials: [], aliases: [], grants: [], params };
}
