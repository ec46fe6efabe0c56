import { fromJSON, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader';

/**
 * The part of etcd's gRPC API that Keyspan uses (`rpc.proto` and `kv.proto` in etcd's `api`
 * module). Answers have 64-bit numbers as strings, and omit no field.
 */
export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly createRevision: string;
  readonly modRevision: string;
  readonly version: string;
  readonly lease: string;
}

export interface EtcdResponse {
  readonly header: { readonly revision: string; readonly raftTerm: string };
}

export interface KeyRange {
  readonly key: Buffer;
  readonly rangeEnd?: Buffer;
}

interface RangeRequest extends KeyRange {
  readonly limit?: number;
  readonly revision?: number;
  readonly keysOnly?: boolean;
}

interface RangeResponse extends EtcdResponse {
  readonly kvs: readonly KeyValue[];
  readonly more: boolean;
}

interface PutRequest {
  readonly key: Buffer;
  readonly value?: Uint8Array;
  readonly lease?: string;
}

/** A test for equality. An absent key has version and revision 0. */
export type Comparison =
  | { readonly key: Buffer; readonly target: 'VERSION'; readonly version: number }
  | { readonly key: Buffer; readonly target: 'MOD'; readonly modRevision: number };

export type Operation =
  | { readonly range: RangeRequest }
  | { readonly put: PutRequest }
  | { readonly deleteRange: KeyRange };

export interface TxnRequest {
  readonly compare: readonly Comparison[];
  readonly success: readonly Operation[];
  readonly failure?: readonly Operation[];
}

export interface TxnResponse extends EtcdResponse {
  readonly succeeded: boolean;
  readonly responses: readonly { readonly range?: RangeResponse | null }[];
}

export interface EtcdEvent {
  readonly type: 'PUT' | 'DELETE';
  readonly kv: KeyValue;
}

export interface WatchRequest {
  readonly create: KeyRange & { readonly startRevision: number };
}

export interface WatchResponse {
  readonly canceled: boolean;
  readonly compactRevision: string;
  readonly events: readonly EtcdEvent[];
}

interface Lease {
  readonly id: string;
  /** in seconds; 0 if the lease does not exist */
  readonly ttl: string;
}

/** The request and the response of each call. */
export interface Calls {
  Range: [RangeRequest, RangeResponse];
  Put: [PutRequest, EtcdResponse];
  Txn: [TxnRequest, TxnResponse];
  Compact: [{ readonly revision: number }, EtcdResponse];
  LeaseGrant: [{ readonly ttl: number }, EtcdResponse & Lease];
  LeaseRevoke: [Pick<Lease, 'id'>, EtcdResponse];
  /** a stream in etcd's API, which also answers a single request */
  LeaseKeepAlive: [Pick<Lease, 'id'>, EtcdResponse & Lease];
}

/** Each field has a type, which ends with `[]` if it is repeated, and a number. */
type Fields = Readonly<Record<string, readonly [type: string, id: number]>>;

const header = ['Header', 1] as const;
const KEY_RANGE: Fields = { key: ['bytes', 1], rangeEnd: ['bytes', 2] };

const MESSAGES: Readonly<Record<string, Fields>> = {
  Header: { revision: ['int64', 3], raftTerm: ['uint64', 4] },
  Response: { header },
  KeyValue: {
    key: ['bytes', 1],
    createRevision: ['int64', 2],
    modRevision: ['int64', 3],
    version: ['int64', 4],
    value: ['bytes', 5],
    lease: ['int64', 6],
  },
  KeyRange: KEY_RANGE,
  RangeRequest: {
    ...KEY_RANGE,
    limit: ['int64', 3],
    revision: ['int64', 4],
    keysOnly: ['bool', 8],
  },
  RangeResponse: { header, kvs: ['KeyValue[]', 2], more: ['bool', 3] },
  PutRequest: { key: ['bytes', 1], value: ['bytes', 2], lease: ['int64', 3] },
  Comparison: {
    target: ['Target', 2],
    key: ['bytes', 3],
    version: ['int64', 4],
    modRevision: ['int64', 6],
  },
  Operation: { range: ['RangeRequest', 1], put: ['PutRequest', 2], deleteRange: ['KeyRange', 3] },
  Result: { range: ['RangeResponse', 1] },
  TxnRequest: {
    compare: ['Comparison[]', 1],
    success: ['Operation[]', 2],
    failure: ['Operation[]', 3],
  },
  TxnResponse: { header, succeeded: ['bool', 2], responses: ['Result[]', 3] },
  CompactRequest: { revision: ['int64', 1] },
  GrantRequest: { ttl: ['int64', 1] },
  LeaseRequest: { id: ['int64', 1] },
  LeaseResponse: { header, id: ['int64', 2], ttl: ['int64', 3] },
  WatchRange: { ...KEY_RANGE, startRevision: ['int64', 3] },
  WatchRequest: { create: ['WatchRange', 1] },
  Event: { type: ['EventType', 1], kv: ['KeyValue', 2] },
  WatchResponse: { canceled: ['bool', 4], compactRevision: ['int64', 5], events: ['Event[]', 11] },
};

const ENUMS = {
  Target: { values: { VERSION: 0, MOD: 2 } },
  EventType: { values: { PUT: 0, DELETE: 1 } },
};

const METHODS = {
  Range: ['KV', 'RangeRequest', 'RangeResponse'],
  Put: ['KV', 'PutRequest', 'Response'],
  Txn: ['KV', 'TxnRequest', 'TxnResponse'],
  Compact: ['KV', 'CompactRequest', 'Response'],
  LeaseGrant: ['Lease', 'GrantRequest', 'LeaseResponse'],
  LeaseRevoke: ['Lease', 'LeaseRequest', 'Response'],
  LeaseKeepAlive: ['Lease', 'LeaseRequest', 'LeaseResponse'],
  Watch: ['Watch', 'WatchRequest', 'WatchResponse'],
} as const;

function mapValues<T>(record: Readonly<Record<string, T>>, to: (value: T) => object): object {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, to(value)]));
}

const describeField = ([type, id]: Fields[string]): object =>
  type.endsWith('[]') ? { rule: 'repeated', type: type.slice(0, -2), id } : { type, id };

const nested = {
  ...ENUMS,
  ...mapValues(MESSAGES, (fields) => ({ fields: mapValues(fields, describeField) })),
  Etcd: {
    methods: mapValues(METHODS, ([, requestType, responseType]) => ({ requestType, responseType })),
  },
};
const options = { longs: String, enums: String, defaults: true };
const codecs = fromJSON({ nested } as never, options)['Etcd'] as ServiceDefinition;

/** The path and the codecs of a call. */
export function findMethod(name: keyof typeof METHODS): MethodDefinition<object, object> {
  const path = `/etcdserverpb.${METHODS[name][0]}/${name}`;
  return { ...(codecs[name] as MethodDefinition<object, object>), path };
}
