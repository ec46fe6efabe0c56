import { OBJECT_PURPOSE } from '../../../cluster/keys/key-ledger.js';
import { CKA, CKM } from '../../../core/pkcs11.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import { updatedParameter, type P11Mechanism } from '../../../protocol/p11/mechanism.js';
import { DES3_BYTES, SECRET_LENGTH_MAX } from '../../../protocol/hsm/objects.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import type { Application } from '../application.js';
import { fail, withReturnValues } from '../failure.js';
import type { Handlers } from './handlers.js';
import { keyFor } from '../operations/key-use.js';
import type { MechanismInfo, Profile } from '../../../protocol/p11/mechanism-table.js';
import { registerObjects, CREATION_ERRORS } from './object-calls.js';
import { derivation, getMechanismInfo } from '../operations/parameters.js';
import {
  CLASS_NUMBERS,
  Template,
  isToken,
  newObjectAttributes,
  readSecretType,
} from '../template.js';
import {
  creationSession,
  requireSecretLength,
  type Named,
  type SecretType,
} from './key-creation.js';

export const DERIVATION_CALLS: Handlers = {
  C_DeriveKey: async (application, [handle, mechanism, base, attributes]) => [
    await derive(application, handle, { mechanism, base, template: new Template(attributes) }),
  ],
  C_DeriveKey2: async (application, [handle, mechanism, base, attributes]) => {
    const template = new Template(attributes);
    const key = await derive(application, handle, { mechanism, base, template });
    return [0, mechanism && updatedParameter(mechanism), key];
  },
};

/** The object to derive: a secret key or, with CKM_HKDF_DATA, a data object. */
interface Derived {
  readonly type: HsmFields<'p11-derive'>['type'];
  readonly named: Named;
  /** in bytes; undefined for the mechanism's default length */
  readonly length: number | undefined;
}

const DERIVE_ERRORS = {
  ...CREATION_ERRORS,
  HsmDataInvalid: 'MECHANISM_PARAM_INVALID',
  // a part of the parameter is too long
  HsmBadFrame: 'MECHANISM_PARAM_INVALID',
  HsmKeyNotFound: 'KEY_HANDLE_INVALID',
} as const;

export const VALUE_LENGTH: ReadonlySet<number> = new Set([CKA.VALUE_LEN]);

/** The type of the secret key that a template asks to derive. Pure. */
export function readDerivedType(template: Template): SecretType {
  template.requireValue(CKA.CLASS, CLASS_NUMBERS['secret-key']);
  const type = readSecretType(template);
  const length = template.number(CKA.VALUE_LEN);
  if (length) requireSecretLength(type, length);
  return type;
}

function derivedBy({ type: by }: MechanismInfo, template: Template, profile: Profile): Derived {
  const length = template.number(CKA.VALUE_LEN) || undefined;
  if (length !== undefined && length > SECRET_LENGTH_MAX)
    throw fail('KEY_SIZE_RANGE', `CKA_VALUE_LEN is ${length}; the limit is ${SECRET_LENGTH_MAX}`);
  const common = { consumed: VALUE_LENGTH, profile };
  if (by === CKM.HKDF_DATA) {
    template.requireValue(CKA.CLASS, CLASS_NUMBERS.data);
    const named = newObjectAttributes(template, { ...common, class: 'data', type: 'none' });
    // private by default, because it is derived from a secret
    const given = { ...named.given, private: template.flag(CKA.PRIVATE) ?? true };
    return { type: 'data', named: { ...named, given }, length };
  }
  const type = readDerivedType(template);
  const named = newObjectAttributes(template, { ...common, class: 'secret-key', type });
  return { type, named, length: type === 'des3' ? DES3_BYTES : length };
}

async function derive(
  application: Application,
  handle: number,
  asked: { mechanism: P11Mechanism | null; base: number; template: Template },
): Promise<number> {
  const { mechanism, base, template } = asked;
  if (!mechanism) throw fail('ARGUMENTS_BAD', 'the mechanism is NULL');
  const { profile } = application.options;
  const info = getMechanismInfo(mechanism, profile);
  const onToken = isToken(template);
  const session = creationSession(application, handle, onToken);
  const { view } = session;
  const key = keyFor(view, base, info, 'derive');
  const { parameter } = mechanism;
  if (parameter?.kind !== info.parameter)
    throw fail(
      'MECHANISM_PARAM_INVALID',
      `${nameMechanism(info.type)} needs its own kind of parameter`,
    );
  const { type, named, length } = derivedBy(info, template, profile);
  const by = derivation(parameter, { view, key, mechanismInfo: info, length });
  const call = application.call();
  const placement = view.place({ isToken: onToken, isKey: type !== 'data' });
  const fields = { baseId: key.id, type, ...(length && { length }), ...by, ...placement };
  const purpose = type === 'data' ? OBJECT_PURPOSE : undefined;
  const what = { key: named, fields, purpose };
  const made = view.cluster.objects.create(view.session, 'p11-derive', what, call);
  const id = await withReturnValues(DERIVE_ERRORS, made);
  return (await registerObjects(session, [id], { isToken: onToken }, call))[0] as number;
}
