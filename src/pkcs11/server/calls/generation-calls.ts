import { keyTimeoutMs } from '../../../core/call.js';
import type { HsmKeyId } from '../../../core/ids.js';
import { CKA, CKK, CKM } from '../../../core/pkcs11.js';
import { getCkp } from '../../../core/cryptography/post-quantum.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import { withEcParams } from '../../../core/cryptography/curves.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import { DES3_BYTES, type ObjectClass } from '../../../protocol/hsm/objects.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { encodeExtra } from '../../../cluster/objects/attribute-values.js';
import { LimitFailure } from '../../failure.js';
import type { Application } from '../application.js';
import { fail, withReturnValues } from '../failure.js';
import type { Handlers } from './handlers.js';
import { requireMechanismFlag } from '../operations/key-use.js';
import type { MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import { registerObjects, CREATION_ERRORS } from './object-calls.js';
import { getMechanismInfo, frameMechanism } from '../operations/parameters.js';
import { isPostQuantum, readParameterSet } from '../post-quantum-keys.js';
import {
  CLASS_NUMBERS,
  Template,
  parseCurve,
  checkRsaBits,
  isToken,
  newObjectAttributes,
} from '../template.js';
import {
  creationSession,
  requireSecretLength,
  type Named,
  type SecretType,
} from './key-creation.js';

/**
 * Requires a mechanism that generates keys.
 * @throws P11Failure MECHANISM_INVALID, ARGUMENTS_BAD
 */
function generationMechanism(
  { options }: Application,
  mechanism: P11Mechanism | null,
  flag: 'GENERATE' | 'GENERATE_KEY_PAIR',
): MechanismInfo {
  if (!mechanism) throw fail('ARGUMENTS_BAD', 'the mechanism is NULL');
  const info = getMechanismInfo(mechanism, options.profile);
  requireMechanismFlag(info, flag);
  if (info.parameter === 'none') frameMechanism(mechanism, info);
  return info;
}

/** Records the mechanism that generated a key. */
const withMechanism = (named: Named, type: number): Named => ({
  ...named,
  extra: { ...named.extra, [String(CKA.KEY_GEN_MECHANISM)]: encodeExtra(type) },
});

const requireKind = (template: Template, kind: ObjectClass, keyType: number): void => {
  template.requireValue(CKA.CLASS, CLASS_NUMBERS[kind]);
  template.requireValue(CKA.KEY_TYPE, keyType);
};

const SECRET_TYPES: Readonly<Record<number, { type: SecretType; number: number }>> = {
  [CKM.AES_KEY_GEN]: { type: 'aes', number: CKK.AES },
  [CKM.DES3_KEY_GEN]: { type: 'des3', number: CKK.DES3 },
  [CKM.GENERIC_SECRET_KEY_GEN]: { type: 'generic-secret', number: CKK.GENERIC_SECRET },
};

/** The secret key that a template asks a mechanism to generate. Pure. */
export function readSecretSpec(
  template: Template,
  info: MechanismInfo,
): { readonly type: SecretType; readonly length: number } {
  const { type, number } = SECRET_TYPES[info.type] as (typeof SECRET_TYPES)[number];
  requireKind(template, 'secret-key', number);
  const isImplied = type === 'des3' && !template.has(CKA.VALUE_LEN);
  const length = isImplied ? DES3_BYTES : template.requireNumber(CKA.VALUE_LEN);
  requireSecretLength(type, length);
  return { type, length };
}

export const GENERATION_CALLS: Handlers = {
  C_GenerateKey: async (application, [handle, mechanism, attributes]) => {
    const info = generationMechanism(application, mechanism, 'GENERATE');
    const template = new Template(attributes);
    const onToken = isToken(template);
    const session = creationSession(application, handle, onToken);
    const { type, length } = readSecretSpec(template, info);
    const consumed = new Set<number>([CKA.VALUE_LEN]);
    const { profile } = application.options;
    const named = newObjectAttributes(template, { class: 'secret-key', type, consumed, profile });
    const call = application.call();
    const { session: clusterSession, cluster } = session.view;
    const asked = { spec: { type, length }, ...session.view.place({ isToken: onToken }) } as const;
    const what = { key: withMechanism(named, info.type), fields: asked };
    const made = cluster.objects.create(clusterSession, 'key-generate', what, call);
    const id = await withReturnValues(CREATION_ERRORS, made);
    return [(await registerObjects(session, [id], { isToken: onToken }, call))[0] as number];
  },
  C_GenerateKeyPair: async (application, [handle, mechanism, open, secret]) => {
    const info = generationMechanism(application, mechanism, 'GENERATE_KEY_PAIR');
    const halves = { publicKey: new Template(open), privateKey: new Template(secret) };
    return await generatePair(application, handle, info, halves);
  },
};

interface PairTemplates {
  readonly publicKey: Template;
  readonly privateKey: Template;
}

const PAIR_TYPES: Readonly<Record<number, number>> = {
  [CKM.RSA_PKCS_KEY_PAIR_GEN]: CKK.RSA,
  [CKM.RSA_X9_31_KEY_PAIR_GEN]: CKK.RSA,
  [CKM.EC_KEY_PAIR_GEN]: CKK.EC,
  [CKM.EC_EDWARDS_KEY_PAIR_GEN]: CKK.EC_EDWARDS,
  [CKM.ML_DSA_KEY_PAIR_GEN]: CKK.ML_DSA,
  [CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN]: CKK.ML_DSA,
  [CKM.ML_KEM_KEY_PAIR_GEN]: CKK.ML_KEM,
};
export const PUBLIC_PARTS: ReadonlySet<number> = new Set([
  CKA.MODULUS_BITS,
  CKA.PUBLIC_EXPONENT,
  CKA.EC_PARAMS,
  CKA.PARAMETER_SET,
  CKA.CLOUDHSM_PARAMETER_SET,
]);

async function generatePair(
  application: Application,
  handle: number,
  info: MechanismInfo,
  halves: PairTemplates,
): Promise<[number, number]> {
  const { publicKey: open, privateKey: secret } = halves;
  const onToken = { open: isToken(open), secret: isToken(secret) };
  const session = creationSession(application, handle, onToken.open || onToken.secret);
  const spec = readPairSpec(halves, info);
  const as = { type: spec.type, consumed: PUBLIC_PARTS, profile: application.options.profile };
  const publicKey = newObjectAttributes(open, { ...as, class: 'public-key' });
  const privateKey = newObjectAttributes(secret, { ...as, class: 'private-key' });
  const call = application.call(keyTimeoutMs(spec.type));
  const { session: clusterSession, cluster } = session.view;
  const parameters = spec.type === 'ec' ? open.bytes(CKA.EC_PARAMS) : undefined;
  const named = {
    publicKey: withEcParams(withMechanism(publicKey, info.type), parameters),
    privateKey: withEcParams(withMechanism(privateKey, info.type), parameters),
  };
  // if only one half is a token object, generate both as session objects and then copy that half to
  // the token
  const isSession = !(onToken.open && onToken.secret);
  const placement = session.view.place({ isToken: onToken.open || onToken.secret });
  const fields = { spec, ...placement, isSession };
  const made = cluster.objects.generatePair(clusterSession, named, fields, call);
  const ids = await withReturnValues(CREATION_ERRORS, made);
  const place = async (id: HsmKeyId, half: Named, token: boolean): Promise<number> => {
    const asked = { fromId: id, ...placement, isSession: false, isKey: true };
    const isElsewhere = token && isSession;
    const there = isElsewhere
      ? await cluster.objects.copyObject(clusterSession, half, asked, call)
      : id;
    // the copy is committed, and an original that stays behind is hidden and ends with the login
    if (isElsewhere) await cluster.objects.delete(clusterSession, id, call).catch(() => undefined);
    return (await registerObjects(session, [there], { isToken: token }, call))[0] as number;
  };
  const placePublic = (): Promise<number> => place(ids.publicKey, named.publicKey, onToken.open);
  const placePrivate = (): Promise<number> =>
    place(ids.privateKey, named.privateKey, onToken.secret);
  // the token's half comes last, because the call must not fail once that half exists
  if (onToken.open && !onToken.secret) {
    const privateHandle = await placePrivate();
    return [await placePublic(), privateHandle];
  }
  return [await placePublic(), await placePrivate()];
}

type PairSpec = HsmFields<'key-pair-generate'>['spec'];

/** The key pair that two templates ask a mechanism to generate. Pure. */
export function readPairSpec(
  { publicKey, privateKey }: PairTemplates,
  info: MechanismInfo,
): PairSpec {
  const keyType = PAIR_TYPES[info.type] as number;
  requireKind(publicKey, 'public-key', keyType);
  requireKind(privateKey, 'private-key', keyType);
  if (info.family === 'rsa') return rsaSpec(publicKey);
  if (!isPostQuantum(info.family)) return ecSpec(publicKey, info);
  const isStandard =
    info.type !== CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN || publicKey.has(CKA.PARAMETER_SET);
  const attribute = isStandard ? CKA.PARAMETER_SET : CKA.CLOUDHSM_PARAMETER_SET;
  const parameterSet = readParameterSet(publicKey, info.family, attribute);
  // the private key's template need not repeat the parameter set, but it must match if it does
  privateKey.requireValue(attribute, getCkp(parameterSet));
  return { type: info.family, parameterSet };
}

function rsaSpec(template: Template): PairSpec {
  const bits = template.requireNumber(CKA.MODULUS_BITS);
  const sizes = checkRsaBits(bits);
  if (sizes)
    throw new LimitFailure('KEY_SIZE_RANGE', {
      rule: 'key-size',
      subject: `CKA_MODULUS_BITS is ${bits}`,
      limit: sizes,
    });
  const given = template.bytes(CKA.PUBLIC_EXPONENT);
  if (given === undefined || given.length === 0) return { type: 'rsa', bits };
  const exponent = Number(`0x${Buffer.from(given).toString('hex')}`);
  const fits = exponent >= 65_537 && exponent < 2 ** 32 && exponent % 2 === 1;
  if (!fits)
    throw fail(
      'ATTRIBUTE_VALUE_INVALID',
      'CKA_PUBLIC_EXPONENT must be odd, from 65537 to 2^32 - 1',
    );
  return { type: 'rsa', bits, exponent };
}

function ecSpec(template: Template, info: MechanismInfo): PairSpec {
  const curve = parseCurve(template.requireBytes(CKA.EC_PARAMS));
  // CloudHSM's applications generate Ed25519 keys with CKM_EC_KEY_PAIR_GEN
  if (info.family === 'edwards' && curve !== 'ed25519')
    throw fail(
      'CURVE_NOT_SUPPORTED',
      `${nameMechanism(info.type)} takes only ed25519, not ${curve}`,
    );
  return { type: 'ec', curve };
}
