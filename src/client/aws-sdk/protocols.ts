// The protocols that the SDK may speak to KMS: AWS JSON 1.1 and Smithy RPC v2 CBOR.
import { decodeUtf8 } from '../../core/bytes.js';
import { decodeCborItem } from '../../core/cbor/decode.js';
import { CborTime, encodeCborItem } from '../../core/cbor/encode.js';
import {
  formatJsonError,
  formatJsonResult,
  JSON_CONTENT_TYPE,
} from '../../protocol/aws-json-responses.js';
import { findResultFields } from '../../protocol/aws/kms.js';
import { structure, type Shape } from '../../protocol/aws/shapes.js';
import type { SdkRequest } from './sdk-types.js';

export interface SdkProtocol {
  /** the headers of every response */
  readonly headers: Readonly<Record<string, string>>;
  /** @returns undefined for another service's request */
  readAction(request: SdkRequest): string | undefined;
  readParams(body: string | Uint8Array): unknown;
  encodeResult(result: object, action: string): Uint8Array;
  encodeError(error: { readonly code: string; readonly message: string }): Uint8Array;
}

const KMS_TARGET = /^TrentService\.(\w+)$/;
const KMS_PATH = /\/service\/TrentService\/operation\/(\w+)$/;
const PROTOCOL_HEADER = 'smithy-protocol';
const CBOR_PROTOCOL = 'rpc-v2-cbor';

const AWS_JSON: SdkProtocol = {
  headers: { 'content-type': JSON_CONTENT_TYPE },
  readAction: ({ headers }) =>
    KMS_TARGET.exec(headers['x-amz-target'] ?? headers['X-Amz-Target'] ?? '')?.[1],
  readParams: (body) => JSON.parse(typeof body === 'string' ? body : decodeUtf8(body)) as unknown,
  encodeResult: (result) => Buffer.from(formatJsonResult(result)),
  encodeError: (error) => Buffer.from(formatJsonError(error)),
};

const RPC_V2_CBOR: SdkProtocol = {
  headers: { 'content-type': 'application/cbor', [PROTOCOL_HEADER]: CBOR_PROTOCOL },
  readAction: ({ path }) => KMS_PATH.exec(path)?.[1],
  readParams: (body) => decodeCborItem(Buffer.from(body), 'smithy'),
  encodeResult: (result, action) =>
    encodeCborItem(restoreTypes(result, structure(findResultFields(action) ?? {}))),
  encodeError: ({ code, message }) =>
    encodeCborItem({ __type: `com.amazonaws.kms#${code}`, ...(message !== '' && { message }) }),
};

export const findProtocol = ({ headers }: SdkRequest): SdkProtocol =>
  headers[PROTOCOL_HEADER] === CBOR_PROTOCOL ? RPC_V2_CBOR : AWS_JSON;

/** On the WebSocket, a time is a plain number, and with the JSON subprotocol a blob is base64. */
function restoreTypes(value: unknown, shape: Shape | undefined): unknown {
  if (shape?.kind === 'timestamp' && typeof value === 'number') return new CborTime(value);
  if (shape?.kind === 'blob' && typeof value === 'string') return Buffer.from(value, 'base64');
  if (shape?.kind === 'list' && Array.isArray(value)) {
    return value.map((item) => restoreTypes(item, shape.of));
  }
  if (shape?.kind !== 'structure' || !value) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return new Map(fields.map(([name, field]) => [name, restoreTypes(field, shape.members[name])]));
}
