import { decodeUtf8, formatBase64 } from '../../core/bytes.js';
import { decodeCborItem } from '../../core/cbor/decode.js';
import { encodeCborItem } from '../../core/cbor/encode.js';
import { SchemaError, int, object, optional, orElse, text, type Infer } from '../schema.js';

const requestNumber = int({ min: 0 });
const requestName = text({ max: 64 });

/** The WebSocket subprotocols: each message is a JSON text frame or a CBOR binary frame. */
export const SUBPROTOCOLS = ['keyspan.v1.cbor', 'keyspan.v1.json'] as const;
export type Subprotocol = (typeof SUBPROTOCOLS)[number];

/**
 * The subprotocol of PKCS #11 applications on other machines, at the path `/p11/<region>`. Binary
 * messages carry the byte stream of p11-kit's protocol, which outlives its connection
 * (`resumable-stream.ts`). The first header carries the stream's id, which the client chooses and
 * which must be unguessable. The second header says that the client is resuming a stream.
 */
export const P11_SUBPROTOCOL = 'keyspan.p11.v2';
export const P11_STREAM_HEADER = 'keyspan-stream';
export const P11_RESUME_HEADER = 'keyspan-resume';
export const P11_STREAM_ID = /^[\w-]{43}$/;

/** The port of every ENI (CloudHSM uses 2223 to 2225). */
export const WEBSOCKET_PORT = 2225;

/**
 * A request. The client chooses `id`, unique among its requests in flight on this connection.
 * `token` makes a mutating request idempotent for ten minutes: after a failover the client repeats
 * it with the same token.
 */
export const clientRequest = object({
  id: requestId,
  action: text({ max: 64 }),
  params: orElse(anyObject, {}),
  token: optional(text({ max: 64 })),
});
export type ClientRequest = Infer<typeof clientRequest>;

function requestId(value: unknown): number | string {
  if (typeof value === 'number') return requestNumber(value);
  return requestName(value);
}

function anyObject(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Readonly<Record<string, unknown>>;
  }
  throw new SchemaError('must be an object');
}

export interface ClientResult {
  readonly id: number | string;
  readonly result: Readonly<Record<string, unknown>>;
  /** the HSM that processed the request, if any */
  readonly hsm?: string;
  readonly requestId?: string;
}

export interface ClientError {
  /** null when the malformed request has no id */
  readonly id: number | string | null;
  readonly error: {
    readonly code: string;
    readonly message: string;
    /** what AWS's endpoint would say instead, if that differs */
    readonly awsMessage?: string;
    /** present if a retry cannot help, although the code suggests one */
    readonly retryable?: false;
  };
  readonly requestId?: string;
}

/** Sent after a `Subscribe` request with `{"Events": ["hsm", …]}`. */
export interface ClientEvent {
  readonly event: string;
  readonly data: Readonly<Record<string, unknown>>;
}

/**
 * The event that lists a cluster's ENIs: `{"Endpoints": [url, …]}`. A client that sends
 * FOLLOW_HEADER with its upgrade receives it immediately and after each change. Older daemons
 * ignore the header, and clients that omit it receive no unsolicited events.
 */
export const ENDPOINTS_EVENT = 'endpoints';
export const FOLLOW_HEADER = 'keyspan-follow';
/** Marks the connections of commands such as `keyspan encrypt`, which no verdict is about. */
export const SET_UP_HEADER = 'keyspan-set-up';

/**
 * Asks to be told whether the daemon's store is stuck on a disk error. If it is, the response to
 * the upgrade has this header too. DISK_EVENT follows each change, with `{"IsStuck": boolean}`.
 */
export const DISK_HEADER = 'keyspan-disk-error';
export const DISK_EVENT = 'disk';

/** Asks for the `requestId` of the audit log in each response. */
export const REQUEST_IDS_HEADER = 'keyspan-request-ids';
/** In the response to the upgrade: the ports of the daemon's AWS endpoint, separated by commas. */
export const AWS_PORTS_HEADER = 'keyspan-aws-ports';

export type ServerMessage = ClientResult | ClientError | ClientEvent;

/** Blobs are standard base64 in JSON, as in AWS's protocol. */
function blobsToBase64(_name: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return formatBase64(value);
  // Buffer.toJSON has already converted it to {type, data}
  if (isBufferJson(value)) return Buffer.from(value.data).toString('base64');
  return value;
}

function isBufferJson(value: unknown): value is { type: 'Buffer'; data: number[] } {
  return (
    typeof value === 'object' &&
    value !== null &&
    (value as { type?: unknown }).type === 'Buffer' &&
    Array.isArray((value as { data?: unknown }).data)
  );
}

/** Encodes JSON, with blobs in base64. */
export const toJson = (message: object): string => JSON.stringify(message, blobsToBase64);

export function encodeMessage(subprotocol: Subprotocol, message: object): Uint8Array | string {
  if (subprotocol === 'keyspan.v1.cbor') return encodeCborItem(message);
  return toJson(message);
}

/**
 * Decodes a message without validating it.
 * @throws SyntaxError or Error when it is malformed
 */
export function decodeMessage(subprotocol: Subprotocol, data: Uint8Array): unknown {
  if (subprotocol === 'keyspan.v1.cbor') return decodeCborItem(data);
  return JSON.parse(decodeUtf8(data));
}
