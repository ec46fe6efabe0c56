// C_EncapsulateKey and C_DecapsulateKey (PKCS #11 3.2). The shared secret becomes a key in an HSM.
import { isDeepStrictEqual } from 'node:util';
import { getAttribute } from '../../../cluster/objects/attribute-values.js';
import type { KnownObject } from '../../../cluster/objects/known-object.js';
import type { ObjectRequest } from '../../../cluster/users/object-plans.js';
import {
  ciphertextBytes,
  nameSet,
  SHARED_SECRET_BYTES,
  type MlKemSet,
} from '../../../core/cryptography/post-quantum.js';
import { CKA } from '../../../core/pkcs11.js';
import { KEM_USES, type KemUse } from '../../../protocol/hsm/kem-uses.js';
import { DES3_BYTES } from '../../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import { nameAttribute } from '../../../protocol/p11/names.js';
import type { Application } from '../application.js';
import { fail, withReturnValues } from '../failure.js';
import { keyFor, nameObject } from '../operations/key-use.js';
import { frameMechanism, getMechanismInfo } from '../operations/parameters.js';
import type { P11Session } from '../session.js';
import { isToken, newObjectAttributes, Template } from '../template.js';
import { readDerivedType, VALUE_LENGTH } from './derivation-calls.js';
import { requireUser, requireWritable, type Handlers } from './handlers.js';
import { CREATION_ERRORS, registerObjects } from './object-calls.js';

/** The errors of the key's HSM, which may know of a change before the daemon does. */
const ERRORS = {
  encapsulate: { HsmKeyNotFound: 'KEY_HANDLE_INVALID' },
  decapsulate: { HsmKeyNotFound: 'UNWRAPPING_KEY_HANDLE_INVALID' },
} as const;

const listErrors = (use: KemUse) =>
  ({ ...CREATION_ERRORS, HsmUsageRefused: 'KEY_FUNCTION_NOT_PERMITTED', ...ERRORS[use] }) as const;

export const ENCAPSULATION_CALLS: Handlers = {
  C_EncapsulateKey: async (application, [handle, mechanism, at, attributes, capacity]) => {
    const session = application.session(handle);
    const { view } = session;
    const key = findKey(application, session, { mechanism, at, use: 'encapsulate' });
    const length = ciphertextBytes(getSet(key));
    // applications often ask for the length without a template
    if (capacity === 'none' || capacity < length) return [length, 0];
    const what = planSecret(session, key, completeTemplate(attributes, key, 'encapsulate'), {});
    const call = application.call();
    const making = view.cluster.objects.encapsulate(view.session, what, call);
    const { id, ciphertext } = await withReturnValues(listErrors('encapsulate'), making);
    const [secret] = await registerObjects(
      session,
      [id],
      { isToken: !what.fields.isSession },
      call,
    );
    return [ciphertext, secret as number];
  },
  C_DecapsulateKey: async (application, [handle, mechanism, at, attributes, ciphertext]) => {
    if (!ciphertext) throw fail('ARGUMENTS_BAD', 'the ciphertext is NULL');
    const session = application.session(handle);
    const { view } = session;
    const key = findKey(application, session, { mechanism, at, use: 'decapsulate' });
    const set = getSet(key);
    if (ciphertext.length !== ciphertextBytes(set)) {
      const needed = `${nameSet(set)} takes ${ciphertextBytes(set)}`;
      throw fail(
        'WRAPPED_KEY_LEN_RANGE',
        `the ciphertext has ${ciphertext.length} bytes; ${needed}`,
      );
    }
    const template = completeTemplate(attributes, key, 'decapsulate');
    const what = planSecret(session, key, template, { ciphertext });
    const call = application.call();
    const making = view.cluster.objects.create(view.session, 'p11-derive', what, call);
    const id = await withReturnValues(listErrors('decapsulate'), making);
    const [secret] = await registerObjects(
      session,
      [id],
      { isToken: !what.fields.isSession },
      call,
    );
    return [secret as number];
  },
};

/** `keyFor` has made sure that it is an ML-KEM key. */
const getSet = ({ info }: KnownObject): MlKemSet => info.object.parameterSet as MlKemSet;

function findKey(
  { options }: Application,
  { view }: P11Session,
  { mechanism, at, use }: { mechanism: P11Mechanism | null; at: number; use: KemUse },
): KnownObject {
  if (!mechanism) throw fail('ARGUMENTS_BAD', 'the mechanism is NULL');
  requireUser(view);
  const info = getMechanismInfo(mechanism, options.profile);
  const key = keyFor(view, at, info, use);
  frameMechanism(mechanism, info);
  return key;
}

const CONFLICT = {
  encapsulate: 'KEY_HANDLE_INVALID',
  decapsulate: 'TEMPLATE_INCONSISTENT',
} as const;

/** Adds the key's nested template, and the standard's default for CKA_EXTRACTABLE. */
function completeTemplate(given: readonly P11Attribute[], key: KnownObject, use: KemUse): Template {
  const own = new Template(given);
  const { template: type } = KEM_USES[use];
  const value = getAttribute(key, type);
  const nested = Array.isArray(value) ? (value as readonly P11Attribute[]) : [];
  const conflict = nested.find(
    (one) => own.has(one.type) && !isDeepStrictEqual(own.value(one.type), one.value),
  );
  if (conflict) {
    const where = `${nameAttribute(type)} of ${nameObject(key)}`;
    throw fail(CONFLICT[use], `${nameAttribute(conflict.type)} conflicts with ${where}`);
  }
  const all = [...given, ...nested];
  const hasExtractable = all.some((one) => one.type === CKA.EXTRACTABLE);
  return new Template(hasExtractable ? all : [...all, { type: CKA.EXTRACTABLE, value: true }]);
}

function planSecret(
  session: P11Session,
  { id: baseId }: KnownObject,
  template: Template,
  kem: { readonly ciphertext?: Uint8Array },
): ObjectRequest<'p11-derive'> {
  const onToken = isToken(template);
  requireWritable(session, onToken);
  const given = template.number(CKA.VALUE_LEN) || SHARED_SECRET_BYTES;
  if (given > SHARED_SECRET_BYTES) {
    const limit = `the shared secret has ${SHARED_SECRET_BYTES} bytes`;
    throw fail('TEMPLATE_INCONSISTENT', `CKA_VALUE_LEN is ${given}, but ${limit}`);
  }
  const type = readDerivedType(template);
  const as = { class: 'secret-key', type, consumed: VALUE_LENGTH, profile: 'pkcs11' } as const;
  const length = type === 'des3' ? DES3_BYTES : given;
  return {
    key: newObjectAttributes(template, as),
    fields: { baseId, type, length, kem, ...session.view.place({ isToken: onToken }) },
  };
}
