import { LIMITS } from '../../../core/limits.js';
import { CKM } from '../../../core/pkcs11.js';
import { findOperation, OPERATION_KINDS, type P11BufferSize } from '../../../protocol/p11/calls.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../protocol/p11/wire.js';
import type { Application } from '../application.js';
import { CipherOperation } from '../operations/cipher-operation.js';
import { DigestOperation } from '../operations/digest-operation.js';
import { fail, withReturnValues } from '../failure.js';
import type { Handlers } from './handlers.js';
import { keyFor, requireMechanismFlag } from '../operations/key-use.js';
import { CKF_MECHANISM, dataMaxIn } from '../../../protocol/p11/mechanism-table.js';
import type { FrameMechanism } from '../../../protocol/p11/hsm-mechanism.js';
import { getMechanismInfo, frameMechanism, needsIv, requireIv } from '../operations/parameters.js';
import type { Operations, P11Session } from '../session.js';
import { SignOperation } from '../operations/sign-operation.js';
import type { TokenView } from '../token-view.js';

const EMPTY = new Uint8Array(0);

/** Maps HSM errors to PKCS #11 return values for each kind of operation. */
const ERRORS = {
  encrypt: { HsmDataInvalid: 'DATA_LEN_RANGE', HsmKeyNotFound: 'KEY_HANDLE_INVALID' },
  decrypt: { HsmDataInvalid: 'ENCRYPTED_DATA_INVALID', HsmKeyNotFound: 'KEY_HANDLE_INVALID' },
  sign: { HsmDataInvalid: 'DATA_LEN_RANGE', HsmKeyNotFound: 'KEY_HANDLE_INVALID' },
  verify: { HsmDataInvalid: 'DATA_LEN_RANGE', HsmKeyNotFound: 'KEY_HANDLE_INVALID' },
  digest: {},
} as const;

type Kind = keyof typeof ERRORS;

/** Runs one step of an operation. The operation ends if the step fails or is the last one. */
async function step<T>(
  session: P11Session,
  kind: Kind,
  work: Promise<T>,
  ends: boolean,
): Promise<T> {
  try {
    const result = await withReturnValues(ERRORS[kind], work);
    if (ends) session.end(kind);
    return result;
  } catch (error) {
    session.end(kind);
    throw error;
  }
}

/** A NULL mechanism cancels the active operation (PKCS #11 3.0). */
function isCancel(
  session: P11Session,
  kind: Kind,
  mechanism: P11Mechanism | null,
): mechanism is null {
  if (mechanism) return false;
  session.end(kind);
  return true;
}

type Init = [number, P11Mechanism | null, number];

/** An operation that has been validated and is ready to start. */
interface Prepared {
  readonly view: TokenView;
  readonly mechanism: FrameMechanism;
  readonly start: (by: FrameMechanism) => void;
}

/** Clears the hedge setting, which verification ignores (PKCS #11 3.2, ML-DSA). */
function unhedged({ type, parameter }: P11Mechanism): P11Mechanism {
  const isHedge = parameter?.kind === 'sign-context';
  return { type, parameter: isHedge ? { ...parameter, hedge: 0 } : parameter };
}

/** Validates an operation with a key, and wakes up the HSM that will run it. */
function prepare(
  kind: 'encrypt' | 'decrypt' | 'sign' | 'verify',
  application: Application,
  [handle, mechanism, key]: Init,
): Prepared | undefined {
  const session = application.session(handle);
  if (isCancel(session, kind, mechanism)) return undefined;
  const { view, operations } = session;
  const known = operations[kind];
  // clean up a finished operation that a protocol version 0 client could not end
  if (known instanceof CipherOperation && known.isFinished) session.end(kind);
  if (operations[kind])
    throw fail('OPERATION_ACTIVE', `the session's ${kind} operation is not finished`);
  const { profile } = application.options;
  const info = getMechanismInfo(mechanism, profile);
  const held = keyFor(view, key, info, kind);
  const converted = frameMechanism(kind === 'verify' ? unhedged(mechanism) : mechanism, info);
  const dataMax = application.version === P11_DIALECT ? dataMaxIn(profile, info) : undefined;
  const given = { view, key: held, info, budget: application.budget, dataMax };
  view.runner.wakeUp?.(held.id);
  const start = (by: FrameMechanism): void => {
    if (kind === 'encrypt' || kind === 'decrypt') {
      operations[kind] = new CipherOperation({ ...given, mechanism: by, direction: kind });
    } else {
      const isAesHmac = info.family === 'generic-secret' && held.family === 'aes';
      const signing = isAesHmac ? { ...by, withAesKey: true } : by;
      operations[kind] = new SignOperation({ ...given, mechanism: signing, purpose: kind });
    }
  };
  return { view, mechanism: converted, start };
}

function keyInit(kind: 'decrypt' | 'sign' | 'verify') {
  return (application: Application, init: Init): [] => {
    const prepared = prepare(kind, application, init);
    if (!prepared) return [];
    const { mechanism, start } = prepared;
    if (mechanism.type === CKM.AES_GCM) requireIv(mechanism);
    start(mechanism);
    return [];
  };
}

/** Starts an encryption. Returns the IV if an HSM generated it. */
function encryptInit(application: Application, init: Init): [] | Promise<[Uint8Array]> {
  const prepared = prepare('encrypt', application, init);
  if (!prepared) return [];
  const { view, mechanism, start } = prepared;
  if (mechanism.type !== CKM.AES_GCM || !needsIv(application, view, mechanism)) {
    start(mechanism);
    return [];
  }
  return view.newIv(application.call()).then((iv) => {
    start({ ...mechanism, iv });
    return [iv];
  });
}

/** Returns the active operation for a single-part call. */
function wholeOperation<K extends Kind>(session: P11Session, kind: K): NonNullable<Operations[K]> {
  const operation = session.activeOperation(kind);
  if (operation.isMultiPart)
    throw fail('OPERATION_ACTIVE', 'an operation that had an Update call must end with Final');
  return operation;
}

/** Whether a result fits into the caller's buffer. */
const fits = (bytes: number, capacity: P11BufferSize): capacity is number =>
  capacity !== 'none' && bytes <= capacity;

type Step = [number, Uint8Array | null, P11BufferSize];
/** The output, or only its length if it does not fit in the caller's buffer. */
type Output = [Uint8Array | number];

/**
 * Returns the final output and ends the operation, unless the output does not fit in the caller's
 * buffer.
 */
function lastOutput(
  session: P11Session,
  kind: 'encrypt' | 'decrypt',
  made: Uint8Array,
  capacity: P11BufferSize,
): Output {
  if (!fits(made.length, capacity)) return [made.length];
  session.end(kind);
  return [made];
}

function cipherWhole(kind: 'encrypt' | 'decrypt') {
  return async (application: Application, [handle, data, capacity]: Step): Promise<Output> => {
    const session = application.session(handle);
    const operation = wholeOperation(session, kind);
    const input = data ?? EMPTY;
    const most = operation.getOutputLength(input.length);
    if (capacity === 'none' || (kind === 'encrypt' && capacity < most)) return [most];
    const made = await step(session, kind, operation.whole(input, application.call()), false);
    return lastOutput(session, kind, made, capacity);
  };
}

function cipherUpdate(kind: 'encrypt' | 'decrypt') {
  return async (application: Application, [handle, data, capacity]: Step): Promise<Output> => {
    const session = application.session(handle);
    const operation = session.activeOperation(kind);
    const input = data ?? EMPTY;
    const length = operation.getUpdateOutputLength(input.length);
    // protocol version 0 clients cannot distinguish NULL from an empty buffer. Applications pass an
    // empty buffer when they expect no output, so process the data
    const isLengthQuery = capacity === 'none' && application.version > 0;
    const isLengthAsked = isLengthQuery || (length > 0 && !fits(length, capacity));
    if (isLengthAsked && operation.takesPieces) return [length];
    const made = await step(session, kind, operation.update(input, application.call()), false);
    return [made];
  };
}

function cipherFinal(kind: 'encrypt' | 'decrypt') {
  return async (
    application: Application,
    [handle, capacity]: [number, P11BufferSize],
  ): Promise<Output> => {
    const session = application.session(handle);
    const operation = session.activeOperation(kind);
    const most = operation.getOutputLength(0);
    if (capacity === 'none' && most > 0) return [most];
    if (kind === 'encrypt' && !fits(most, capacity) && most > 0) return [most];
    const made = await step(session, kind, operation.final(application.call()), false);
    if (made.length === 0 && capacity === 'none') {
      // this is either a length query or a final call with an empty buffer: protocol version 0
      // clients send both the same way, and accept an empty response to either
      operation.over();
      return [EMPTY];
    }
    return lastOutput(session, kind, made, capacity);
  };
}

/**
 * Signs or digests the input, with `data` as its last part, if the result fits in the caller's
 * buffer.
 */
async function result(
  application: Application,
  session: P11Session,
  { kind, capacity, data }: { kind: 'sign' | 'digest'; capacity: P11BufferSize; data?: Uint8Array },
): Promise<Output> {
  const operation = session.activeOperation(kind);
  if (!fits(operation.length, capacity)) return [operation.length];
  return [await step(session, kind, operation.final(application.call(), data), true)];
}

function singlePart(kind: 'sign' | 'digest') {
  return (application: Application, [handle, data, capacity]: Step): Promise<Output> => {
    const session = application.session(handle);
    wholeOperation(session, kind);
    return result(application, session, { kind, capacity, data: data ?? EMPTY });
  };
}

function update(kind: 'sign' | 'verify' | 'digest') {
  return async (
    application: Application,
    [handle, data]: [number, Uint8Array | null],
  ): Promise<[]> => {
    const session = application.session(handle);
    const operation = session.activeOperation(kind);
    await step(session, kind, operation.update(data ?? EMPTY, application.call()), false);
    return [];
  };
}

function final(kind: 'sign' | 'digest') {
  return (application: Application, [handle, capacity]: [number, P11BufferSize]): Promise<Output> =>
    result(application, application.session(handle), { kind, capacity });
}

/** Calls that encrypt and decrypt. */
const CIPHER_CALLS: Handlers = {
  C_EncryptInit: encryptInit,
  C_Encrypt: cipherWhole('encrypt'),
  C_EncryptUpdate: cipherUpdate('encrypt'),
  C_EncryptFinal: cipherFinal('encrypt'),
  C_DecryptInit: keyInit('decrypt'),
  C_Decrypt: cipherWhole('decrypt'),
  C_DecryptUpdate: cipherUpdate('decrypt'),
  C_DecryptFinal: cipherFinal('decrypt'),
};

/** Calls that sign and verify. */
const SIGN_CALLS: Handlers = {
  C_SignInit: keyInit('sign'),
  C_Sign: singlePart('sign'),
  C_SignUpdate: update('sign'),
  C_SignFinal: final('sign'),
  C_VerifyInit: keyInit('verify'),
  C_Verify: (application, [handle, data, signature]) =>
    verify(application, handle, { data: data ?? EMPTY, signature: signature ?? EMPTY }),
  C_VerifyUpdate: verifyUpdate('C_VerifyInit'),
  C_VerifyFinal: (application, [handle, signature]) =>
    verify(application, handle, { signature: signature ?? EMPTY }),
  C_VerifySignatureInit: (application, [handle, mechanism, key, signature]) => {
    keyInit('verify')(application, [handle, mechanism, key]);
    const session = application.session(handle);
    const operation = session.operations.verify;
    if (!operation) return [];
    requireSignatureLength(session, operation, signature ?? EMPTY);
    // a copy does not keep the whole request in memory
    operation.signature = Uint8Array.from(signature ?? EMPTY);
    return [];
  },
  C_VerifySignature: (application, [handle, data]) =>
    verify(application, handle, { data: data ?? EMPTY }),
  C_VerifySignatureUpdate: verifyUpdate('C_VerifySignatureInit'),
  C_VerifySignatureFinal: (application, [handle]) => verify(application, handle, {}),
};

type VerifyInit = 'C_VerifyInit' | 'C_VerifySignatureInit';

/** A session has one verification, which only the functions of its own Init can continue. */
function activeVerification(session: P11Session, init: VerifyInit): SignOperation {
  const operation = session.activeOperation('verify');
  if ((operation.signature === undefined) === (init === 'C_VerifyInit')) return operation;
  throw fail('OPERATION_NOT_INITIALIZED', `the session's verification did not begin with ${init}`);
}

function verifyUpdate(init: VerifyInit): ReturnType<typeof update> {
  return (application, args) => {
    activeVerification(application.session(args[0]), init);
    return update('verify')(application, args);
  };
}

function requireSignatureLength(
  session: P11Session,
  operation: SignOperation,
  { length }: Uint8Array,
): void {
  if (length === operation.length) return;
  session.end('verify');
  throw fail(
    'SIGNATURE_LEN_RANGE',
    `the signature has ${length} bytes; it must have ${operation.length}`,
  );
}

/** @param given `data` for a single-part call; `signature` unless the Init had it */
async function verify(
  application: Application,
  handle: number,
  given: { readonly data?: Uint8Array; readonly signature?: Uint8Array },
): Promise<[]> {
  const session = application.session(handle);
  const operation = activeVerification(
    session,
    given.signature ? 'C_VerifyInit' : 'C_VerifySignatureInit',
  );
  const { data, signature = operation.signature ?? EMPTY } = given;
  if (data) wholeOperation(session, 'verify');
  requireSignatureLength(session, operation, signature);
  const verifying = operation.verify(application.call(), signature, data);
  if (!(await step(session, 'verify', verifying, true))) throw fail('SIGNATURE_INVALID');
  return [];
}

/** Calls that compute digests. */
const DIGEST_CALLS: Handlers = {
  C_DigestInit: (application, [handle, mechanism]) => {
    const session = application.session(handle);
    if (isCancel(session, 'digest', mechanism)) return [];
    if (session.operations.digest)
      throw fail('OPERATION_ACTIVE', "the session's digest operation is not finished");
    const info = getMechanismInfo(mechanism, application.options.profile);
    requireMechanismFlag(info, 'DIGEST');
    frameMechanism(mechanism, info);
    session.operations.digest = new DigestOperation(session.view, info, application.budget);
    return [];
  },
  C_Digest: singlePart('digest'),
  C_DigestUpdate: update('digest'),
  C_DigestKey: async (application, [handle, at]) => {
    const session = application.session(handle);
    const operation = session.activeOperation('digest');
    const { view } = session;
    const key = view.objectAt(at);
    if (key?.info.object.class !== 'secret-key')
      throw fail('KEY_HANDLE_INVALID', 'the handle is not that of a secret key');
    // only keys that could be revealed can be digested
    if (key.has('sensitive') || !key.has('extractable')) throw fail('KEY_INDIGESTIBLE');
    const call = application.call();
    const { value } = await view.runner.run('object-reveal', { keyId: key.id }, call, key.id);
    await step(session, 'digest', operation.update(value, call), false);
    return [];
  },
  C_DigestFinal: final('digest'),
};

const CANCEL_FLAGS: readonly (readonly [number, keyof Operations])[] = [
  [0x40, 'find'],
  [CKF_MECHANISM.ENCRYPT, 'encrypt'],
  [CKF_MECHANISM.DECRYPT, 'decrypt'],
  [CKF_MECHANISM.DIGEST, 'digest'],
  [CKF_MECHANISM.SIGN, 'sign'],
  [CKF_MECHANISM.VERIFY, 'verify'],
];

/** Calls that generate random numbers, and calls that save or cancel operations. */
const OTHER_CALLS: Handlers = {
  C_SeedRandom: (application, [handle]) => {
    application.session(handle);
    throw fail('RANDOM_SEED_NOT_SUPPORTED');
  },
  C_GenerateRandom: async (application, [handle, capacity]) => {
    const { view } = application.session(handle);
    const length = capacity === 'none' ? 0 : capacity;
    if (length > LIMITS.p11_random_max_bytes)
      throw fail('ARGUMENTS_BAD', `one call returns at most ${LIMITS.p11_random_max_bytes} bytes`);
    if (length === 0) return [EMPTY];
    const call = application.call();
    const parts: Uint8Array[] = [];
    for (let at = 0; at < length; at += LIMITS.hsm_random_max_bytes) {
      const fields = { length: Math.min(LIMITS.hsm_random_max_bytes, length - at) };
      parts.push((await view.runner.run('random', fields, call)).data);
    }
    return [parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts)];
  },
  C_GetOperationState: (application, [handle]) => {
    application.session(handle);
    throw fail('STATE_UNSAVEABLE');
  },
  C_EndOperation: (application, [handle, id]) => {
    const call = findOperation(id);
    if (call) application.session(handle).end(OPERATION_KINDS[call]);
    return [];
  },
  C_SessionCancel: (application, [handle, flags]) => {
    const session = application.session(handle);
    for (const [flag, kind] of CANCEL_FLAGS) if ((flags & flag) !== 0) session.end(kind);
    return [];
  },
};

export const CRYPT_CALLS: Handlers = {
  ...CIPHER_CALLS,
  ...SIGN_CALLS,
  ...DIGEST_CALLS,
  ...OTHER_CALLS,
};
