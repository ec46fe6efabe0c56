import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { XksOperation } from '../../xks/operations.js';
import { REQUEST, type Clause } from './clause.js';
import { requireThat, type Deviation } from './probe.js';

const { kmsRequestId, kmsOperation } = REQUEST;
const health = { requestMetadata: { kmsRequestId, kmsOperation: 'KmsHealthCheck' } };
const OPERATIONS: readonly XksOperation[] = [
  'GetHealthStatus',
  'GetKeyMetadata',
  'Encrypt',
  'Decrypt',
];

const unauthenticated = (rule: string, deviation: () => Deviation): Clause => ({
  rule,
  check: (proxy) =>
    proxy.refuse(['AuthenticationFailedException'], 'GetHealthStatus', health, deviation()),
});

const beyondSkewMs = XKS_BOUNDS.clock_skew_ms + 60_000;

/** From the specification's sections "API operations", "GetHealthStatus" and "Authentication". */
export const SERVICE_CLAUSES: readonly Clause[] = [
  {
    rule: 'GetHealthStatus describes the proxy and its key managers',
    check: async (proxy) => void (await proxy.succeed('GetHealthStatus', health)),
  },
  {
    rule: 'GetHealthStatus accepts unknown operations, request ids and fields',
    check: async (proxy) => {
      const odd = { kmsRequestId: 'no UUID', kmsOperation: 'BulkEncrypt', addedLater: [1] };
      await proxy.succeed('GetHealthStatus', { requestMetadata: odd, addedLater: {} });
    },
  },
  {
    rule: 'GET is answered with 405 on the path of each operation',
    check: async (proxy) => {
      for (const operation of OPERATIONS) {
        const { status } = await proxy.send(operation, {}, { method: 'GET', body: '' });
        requireThat(status === 405, `GET for ${operation} is not answered with 405`);
      }
    },
  },
  {
    rule: 'an unknown path is InvalidUriPathException',
    check: (proxy) => {
      const target = '/keyspan-xks-check/kms/xks/v1/health';
      return proxy.refuse(['InvalidUriPathException'], 'GetHealthStatus', health, { target });
    },
  },
  unauthenticated('a request without a signature is refused', () => ({ unsigned: true })),
  unauthenticated('a signature made with the wrong secret is refused', () => ({
    secretAccessKey: Buffer.alloc(43, 'A'),
  })),
  unauthenticated('a signature over a different body is refused', () => ({
    body: JSON.stringify({ requestMetadata: { kmsRequestId, kmsOperation } }),
  })),
  unauthenticated('a signature for another service is refused', () => ({ service: 'kms' })),
  unauthenticated('a signature dated six minutes in the past is refused', () => ({
    skewMs: -beyondSkewMs,
  })),
  unauthenticated('a signature dated six minutes in the future is refused', () => ({
    skewMs: beyondSkewMs,
  })),
];
