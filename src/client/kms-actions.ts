import { parseBase64 } from '../core/bytes.js';
import { KeyspanError } from '../core/errors.js';
import { KMS_ACTIONS, KMS_SCHEMAS, type KmsAction } from '../protocol/aws/kms.js';
import type { Field, Fields, ResultFields } from '../protocol/aws/shapes.js';
import { requireKnownOptions } from './calls/arguments.js';
import { copyBytes } from './calls/own-memory.js';
import { readKmsRequest } from './calls/request-fields.js';
import type { Answer, CallOptions } from './requests.js';

export type { KmsAction } from '../protocol/aws/kms.js';

/** Flattens an intersection into one object type, so that editors show its fields. */
type Flat<T> = { [K in keyof T]: T[K] };

/**
 * Makes the ciphertext required. Only a dry run may omit it, and must then use
 * `KeyspanClient.call`.
 */
type WithCiphertext<A> = A extends 'Decrypt' | 'ReEncrypt'
  ? { readonly CiphertextBlob: Uint8Array }
  : unknown;

/** The parameters of an action. Blobs are bytes, timestamps are seconds since 1970. */
export type KmsRequest<A extends KmsAction> = Flat<
  ResultFields<(typeof KMS_ACTIONS)[A]> & WithCiphertext<A>
>;
/** The result of an action. Blobs are bytes, timestamps are seconds since 1970. */
export type KmsResponse<A extends KmsAction> = Flat<
  ResultFields<(typeof KMS_SCHEMAS)[A]['response'], Uint8Array<ArrayBuffer>>
>;

/** Name-value pairs that a ciphertext is bound to. They are not secret. */
export type EncryptionContext = Readonly<Record<string, string>>;

export type KeyMetadata = KmsResponse<'CreateKey'>['KeyMetadata'];

type Method<Request, Response> = object extends Request
  ? (request?: Request, options?: CallOptions) => Promise<Response>
  : (request: Request, options?: CallOptions) => Promise<Response>;

/** `ValidTo`, the only timestamp in a request, can also be a `Date`. */
type ImportKeyMaterial = Method<
  Omit<KmsRequest<'ImportKeyMaterial'>, 'ValidTo'> & {
    readonly ValidTo?: number | Date | undefined;
  },
  KmsResponse<'ImportKeyMaterial'>
>;

/** The methods of all actions, with AWS's parameters and results. */
type Methods = {
  readonly [A in KmsAction as Uncapitalize<A>]: A extends 'ImportKeyMaterial'
    ? ImportKeyMaterial
    : Method<KmsRequest<A>, KmsResponse<A>>;
};

/** A method that takes one value instead of AWS's parameters. */
type Short<Value, Result = void> = (value: Value, options?: CallOptions) => Promise<Result>;
interface AliasTarget {
  /** begins with `alias/` */
  readonly name: string;
  readonly targetKeyId: string;
}

/** Methods that also have a short form, for example `describeKey(keyId)`. */
interface ShortForms {
  readonly describeKey: Short<string, KeyMetadata>;
  readonly enableKey: Short<string>;
  readonly disableKey: Short<string>;
  readonly rotateKeyOnDemand: Short<string>;
  readonly createAlias: Short<AliasTarget>;
  readonly updateAlias: Short<AliasTarget>;
  readonly deleteAlias: Short<string>;
  /** takes the number of bytes */
  readonly generateRandom: Short<number, Uint8Array<ArrayBuffer>>;
}

/**
 * A typed method for each KMS action. For example, the method `sign` calls the action Sign. Binary
 * values are Uint8Arrays with both CBOR and JSON. Every method throws the same errors as
 * `KeyspanClient.call`.
 */
export type KmsActions = Omit<Methods, keyof ShortForms | 'createKey'> & {
  readonly [M in keyof ShortForms]: ShortForms[M] & Methods[M];
} & {
  /** Returns the metadata twice: under `KeyMetadata`, as AWS does, and as top-level fields. */
  readonly createKey: Method<KmsRequest<'CreateKey'>, KeyMetadata & KmsResponse<'CreateKey'>>;
};

/** The client that these actions use. */
interface Caller {
  call(action: string, params: object, options?: CallOptions): Promise<Answer>;
}

type Result = Answer['result'];

/** The parameters of a short form, and what it returns. */
interface ShortForm {
  readonly params: (value: never) => object;
  readonly result?: (result: Result) => unknown;
}

const keyId = (KeyId: string): object => ({ KeyId });
function toAliasParams(alias: AliasTarget): object {
  const target = requireKnownOptions('this short form', alias, ['name', 'targetKeyId']);
  return { AliasName: target.name, TargetKeyId: target.targetKeyId };
}

const SHORT_FORMS: { readonly [A in KmsAction]?: ShortForm } = {
  DescribeKey: { params: keyId, result: ({ KeyMetadata }) => KeyMetadata },
  EnableKey: { params: keyId },
  DisableKey: { params: keyId },
  RotateKeyOnDemand: { params: keyId },
  CreateAlias: { params: toAliasParams },
  UpdateAlias: { params: toAliasParams },
  DeleteAlias: { params: (AliasName: string) => ({ AliasName }) },
  GenerateRandom: {
    params: (NumberOfBytes: number) => ({ NumberOfBytes }),
    result: ({ Plaintext }) => Plaintext,
  },
};

const isShort = (request: unknown): boolean =>
  typeof request !== 'object' || (request !== null && 'targetKeyId' in request);

/** Builds the methods for all actions on one client. */
export function kmsActions(caller: Caller): KmsActions {
  const actions = Object.keys(KMS_ACTIONS) as KmsAction[];
  const methods = actions.map((action) => {
    const name = action.charAt(0).toLowerCase() + action.slice(1);
    return [name, createMethod(caller, action)] as const;
  });
  return Object.fromEntries(methods) as unknown as KmsActions;
}

function createMethod(
  caller: Caller,
  action: KmsAction,
): (request?: unknown, options?: CallOptions) => Promise<unknown> {
  const blobs = listBlobFields(KMS_SCHEMAS[action].response);
  const short = SHORT_FORMS[action];
  const perform = async (params: object, options?: CallOptions): Promise<Result> =>
    readBlobs(blobs, (await caller.call(action, params, options)).result);
  return async (request = {}, options) => {
    if (short && isShort(request)) {
      const result = await perform(short.params(request as never), options);
      return short.result?.(result);
    }
    const result = await perform(readKmsRequest(action, request), options);
    return action === 'CreateKey' ? { ...(result['KeyMetadata'] as object), ...result } : result;
  };
}

const listBlobFields = (fields: Fields): [string, Field][] =>
  Object.entries(fields).filter(([, { kind }]) => kind === 'blob');

/**
 * Decodes the blobs of a result. With a `Recipient`, a plaintext that the service omits becomes
 * empty.
 */
function readBlobs(blobs: readonly [string, Field][], result: Result): Result {
  const read: Record<string, unknown> = { ...result };
  for (const [name, { required }] of blobs) {
    const value = result[name] ?? (result['CiphertextForRecipient'] ? new Uint8Array() : undefined);
    if (required || value !== undefined) read[name] = decodeBlob(value);
  }
  return read;
}

/** Decodes a blob in a response, which is bytes with CBOR and base64 with JSON. */
export function decodeBlob(value: unknown): Uint8Array<ArrayBuffer> {
  // the client has given each blob an ArrayBuffer of its own
  if (value instanceof Uint8Array) return value as Uint8Array<ArrayBuffer>;
  const bytes = typeof value === 'string' ? parseBase64(value) : undefined;
  if (!bytes) throw new KeyspanError('SerializationException', 'the response contains no blob');
  return copyBytes(bytes);
}
