import { isCborRequest, RPC_V2_CBOR } from './cbor-codec.js';
import { AWS_JSON } from './json-codec.js';
import { isForQueryCodec } from './query-codec.js';
import type { RequestHead } from './request-head.js';

export const RPC_PROTOCOLS = { json: AWS_JSON, cbor: RPC_V2_CBOR } as const;

/** The protocol of a request that is not for S3. JSON also answers what fits none. */
export const detectProtocol = (head: RequestHead): 'json' | 'cbor' | 'query' =>
  isCborRequest(head) ? 'cbor' : isForQueryCodec(head) ? 'query' : 'json';
