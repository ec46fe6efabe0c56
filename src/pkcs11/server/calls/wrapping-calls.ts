import { CKA, CKK, CKM } from '../../../core/pkcs11.js';
import { hashOfMgf, hashNamed } from '../../../core/cryptography/hashes.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import type { KeyType, ObjectClass } from '../../../protocol/hsm/objects.js';
import { nameClass, nameKeyType, nameMechanism } from '../../../protocol/p11/names.js';
import type { Application } from '../application.js';
import { fail, withReturnValues } from '../failure.js';
import { isJce, requireUser, type Handlers } from './handlers.js';
import type { KnownObject } from '../../../cluster/objects/known-object.js';
import { keyBytes, keyFor, nameObject } from '../operations/key-use.js';
import { CKF_MECHANISM, type MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import { registerObjects, CREATION_ERRORS } from './object-calls.js';
import { getMechanismInfo, frameMechanism, needsIv, requireIv } from '../operations/parameters.js';
import {
  CLASS_NUMBERS,
  Template,
  isToken,
  newObjectAttributes,
  readSecretType,
} from '../template.js';
import { IV_BYTES } from '../token-view.js';
import { creationSession } from './key-creation.js';

export const WRAPPING_CALLS: Handlers = {
  C_WrapKey: async (application, [handle, mechanism, wrapping, at, capacity]) => {
    if (!mechanism) throw fail('ARGUMENTS_BAD', 'the mechanism is NULL');
    const session = application.session(handle);
    const { view } = session;
    requireUser(view);
    const info = getMechanismInfo(mechanism, application.options.profile);
    const by = keyFor(view, wrapping, info, 'wrap');
    const payload = view.objectAt(at);
    if (!payload?.isKey) throw fail('KEY_HANDLE_INVALID');
    if (payload.info.object.class === 'public-key')
      throw fail('KEY_NOT_WRAPPABLE', 'a public key cannot be wrapped; read its attributes');
    if (!payload.has('extractable'))
      throw fail('KEY_UNEXTRACTABLE', `CKA_EXTRACTABLE is false on ${nameObject(payload)}`);
    const call = application.call();
    const given = wrapMechanism(mechanism, info);
    const isOwnIv = given.name === 'aes-gcm' && needsIv(application, view, given);
    const how = isOwnIv ? { ...given, iv: undefined } : given;
    const fields = { payloadId: payload.id, wrappingId: by.id, mechanism: how };
    const leaving = view.runner.run('key-wrap', fields, call, payload.id, by.id);
    const { data, iv } = await withReturnValues(WRAP_ERRORS, leaving);
    if (capacity === 'none' || capacity < data.length) return [data.length];
    return isOwnIv && iv ? [data, iv] : [data];
  },
  C_UnwrapKey: async (application, [handle, mechanism, unwrapping, wrapped, attributes]) => {
    if (!mechanism || !wrapped)
      throw fail('ARGUMENTS_BAD', 'the mechanism or the wrapped key is NULL');
    const template = new Template(attributes);
    const onToken = isToken(template);
    const session = creationSession(application, handle, onToken);
    const info = unwrappingMechanism(application, mechanism);
    const by = keyFor(session.view, unwrapping, info, 'unwrap');
    const { kind, as } = unwrapKind(template);
    const consumed = new Set<number>([CKA.VALUE_LEN]);
    const { profile } = application.options;
    const named = newObjectAttributes(template, { ...as, consumed, profile });
    const call = application.call();
    const { session: clusterSession, cluster } = session.view;
    const how = wrapMechanism(mechanism, info);
    if (how.name === 'aes-gcm') requireIv(how);
    if (!hasWrappedLength(wrapped.length, by, how))
      throw fail(
        'WRAPPED_KEY_LEN_RANGE',
        `${nameMechanism(info.type)} never produces ${wrapped.length} bytes`,
      );
    const length = as.class === 'secret-key' ? template.number(CKA.VALUE_LEN) : undefined;
    const asked = {
      wrappingId: by.id,
      mechanism: how,
      data: wrapped,
      kind,
      ...(length && { length }),
      ...session.view.place({ isToken: onToken }),
    };
    const made = cluster.objects.create(
      clusterSession,
      'key-unwrap',
      { key: named, fields: asked },
      call,
    );
    const id = await withReturnValues(
      {
        ...CREATION_ERRORS,
        HsmDataInvalid: 'WRAPPED_KEY_INVALID',
        HsmBadFrame: 'MECHANISM_PARAM_INVALID',
        HsmKeyNotFound: 'UNWRAPPING_KEY_HANDLE_INVALID',
      },
      made,
    );
    return [(await registerObjects(session, [id], { isToken: onToken }, call))[0] as number];
  },
};

const WRAP_ERRORS = {
  // a part of the parameter is too long
  HsmBadFrame: 'MECHANISM_PARAM_INVALID',
  HsmUsageRefused: 'KEY_NOT_WRAPPABLE',
  HsmRoleRefused: 'KEY_NOT_WRAPPABLE',
  HsmDataInvalid: 'KEY_SIZE_RANGE',
  HsmKeyNotFound: 'KEY_HANDLE_INVALID',
} as const;

type WrapMechanism = HsmFields<'key-wrap'>['mechanism'];

/**
 * Whether a wrapped key can have this length. RSA output is as long as the modulus, AES-GCM adds a
 * tag (and CloudHSM's variant also an IV), and AES key wrap produces whole semiblocks.
 */
function hasWrappedLength(
  bytes: number,
  by: KnownObject,
  { name, tagBits = 0 }: WrapMechanism,
): boolean {
  const inSemiblocks = (length: number): boolean => length >= 16 && length % 8 === 0;
  switch (name) {
    case 'rsa-pkcs':
    case 'rsa-oaep':
      return bytes === keyBytes(by);
    case 'rsa-aes':
      return inSemiblocks(bytes - keyBytes(by));
    case 'aes-gcm':
      return bytes > tagBits / 8;
    case 'cloudhsm-aes-gcm':
      return bytes > IV_BYTES + tagBits / 8;
    default:
      return inSemiblocks(bytes);
  }
}

/** Converts a wrapping mechanism to the name and parameters that the HSM expects. */
function wrapMechanism(mechanism: P11Mechanism, info: MechanismInfo): WrapMechanism {
  const { wraps: name } = info;
  if (!name) throw fail('MECHANISM_INVALID', `${nameMechanism(info.type)} cannot wrap keys`);
  const { hash, mgf, iv, aad, tagBits, label } = frameMechanism(mechanism, info);
  const { parameter } = mechanism;
  return {
    name,
    ...(hash && { hash: hashNamed(hash), mgf: hashOfMgf(mgf) }),
    ...(label && { label }),
    ...(iv && { iv }),
    ...(aad && { aad }),
    ...(tagBits && { tagBits }),
    ...(parameter?.kind === 'rsa-aes' && { aesBits: parameter.aesBits as 128 | 192 | 256 }),
  };
}

/** The JCE provider also unwraps with AES-CBC. */
function unwrappingMechanism(application: Application, mechanism: P11Mechanism): MechanismInfo {
  const info = getMechanismInfo(mechanism, application.options.profile);
  if (info.type !== CKM.AES_CBC || !isJce(application)) return info;
  return { ...info, flags: info.flags | CKF_MECHANISM.UNWRAP, wraps: 'aes-cbc' };
}

type UnwrapKind = HsmFields<'key-unwrap'>['kind'];

/** The kind of key that a template asks to unwrap. Pure. */
function unwrapKind(template: Template): {
  readonly kind: UnwrapKind;
  readonly as: { readonly class: ObjectClass; readonly type: KeyType };
} {
  const given = template.requireNumber(CKA.CLASS);
  if (given === CLASS_NUMBERS['private-key']) {
    const type = template.requireNumber(CKA.KEY_TYPE);
    if (type === CKK.RSA) return { kind: 'rsa-private', as: { class: 'private-key', type: 'rsa' } };
    if (type === CKK.ML_DSA || type === CKK.ML_KEM) {
      const name = type === CKK.ML_DSA ? 'ml-dsa' : 'ml-kem';
      return { kind: `${name}-private`, as: { class: 'private-key', type: name } };
    }
    if (type !== CKK.EC && type !== CKK.EC_EDWARDS)
      throw fail('ATTRIBUTE_VALUE_INVALID', `${nameKeyType(type)} keys are not supported`);
    return { kind: 'ec-private', as: { class: 'private-key', type: 'ec' } };
  }
  if (given !== CLASS_NUMBERS['secret-key'])
    throw fail(
      'TEMPLATE_INCONSISTENT',
      `only secret and private keys can be unwrapped, not ${nameClass(given)}`,
    );
  const type = readSecretType(template);
  return { kind: type, as: { class: 'secret-key', type } };
}
