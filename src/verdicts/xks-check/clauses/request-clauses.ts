// Everything else that KMS may send. Each clause departs from the usual request in one way.
import { XKS_BOUNDS } from '../../../core/key-stores/xks-bounds.js';
import type { Clause } from '../clause.js';
import {
  ALL_ROUTES,
  checkRoutes,
  createData,
  decrypt,
  describeCaller,
  encrypt,
  findSample,
  KEY_ROUTES,
  overlap,
  roundTrip,
  toEncrypt,
  type Caller,
  type Lengths,
} from '../kms-calls.js';
import { checkEach, inContext } from '../outcomes.js';
import type { Probe, Sample } from '../probe.js';
import {
  AAD_LENGTHS,
  DATA_LENGTHS,
  describeVariation,
  SERVICE_CALLERS,
  VIA_VPC,
  viaService,
} from '../variations.js';

const needs = ['later-decrypt'];
/** Many clauses need small-data, so a proxy with a low limit on sizes should fail another. */
const SMALL_MAX_BYTES = 1_025;
const ODD_DATA = [
  Buffer.from(' \t"Plain" text\\, with line ends\r\n'),
  Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)),
  Buffer.alloc(32, 16),
  Buffer.alloc(32, 0xff),
];
const OVERLAPPING = 24;

const acceptLengths = (proxy: Probe, all: readonly Partial<Lengths>[], topic: string) =>
  checkEach(all, (lengths) =>
    inContext(describeVariation({ lengths }), () => roundTrip(proxy, createData(lengths)), {
      topic,
    }),
  );

const acceptData = (proxy: Probe, isChosen: (length: number) => boolean): Promise<void> =>
  acceptLengths(
    proxy,
    DATA_LENGTHS.filter(isChosen).map((data) => ({ data })),
    'small-data',
  );

/** KMS decrypts for any caller and operation, whichever the ciphertext was made for. */
const decryptForOther = (proxy: Probe, sample: Sample, madeFor: Caller, caller?: Caller) =>
  inContext(
    `the ciphertext was made ${describeVariation({ caller: madeFor })}`,
    () => decrypt(proxy, sample, caller),
    { topic: 'other-request-metadata' },
  );

/** The caller first decrypts its own ciphertext, which shows whether the proxy serves it at all. */
const acceptCallers = (proxy: Probe, callers: readonly Caller[]): Promise<void> =>
  checkEach(callers, async (caller) => {
    await checkRoutes(
      proxy,
      ['GetKeyMetadata'],
      (operation, request) => proxy.succeed(operation, request),
      caller,
    );
    const sample = await encrypt(proxy, toEncrypt(proxy, createData(), caller));
    await decrypt(proxy, sample, caller);
    await decryptForOther(proxy, sample, caller);
    const { awsPrincipalArn } = describeCaller(proxy.plan, '');
    await decryptForOther(proxy, findSample(proxy), { awsPrincipalArn }, caller);
  });

function describeLongCaller({ plan }: Probe): Caller {
  const { awsPrincipalArn, kmsKeyArn } = describeCaller(plan, '');
  const extend = (arn: string): string => arn.padEnd(XKS_BOUNDS.arn_chars, 'a');
  return { awsPrincipalArn: extend(awsPrincipalArn), kmsKeyArn: extend(kmsKeyArn) };
}

export const REQUEST_CLAUSES: readonly Clause[] = [
  {
    id: 'optional-fields',
    rule: 'Decrypt reverses Encrypt, with and without additional data',
    needs,
    check: async (proxy) => {
      const { plaintext } = createData();
      const bare = await encrypt(proxy, toEncrypt(proxy, { plaintext }));
      await decrypt(proxy, bare);
      const request = { ...toEncrypt(proxy), ciphertextDataIntegrityValueAlgorithm: undefined };
      await decrypt(proxy, await encrypt(proxy, request));
      // a proxy that keeps the last request's additional data now has other data than before
      await decrypt(proxy, bare);
    },
  },
  {
    id: 'small-data',
    rule: 'data of any length from one byte is accepted',
    needs,
    check: (proxy) => acceptData(proxy, (length) => length <= SMALL_MAX_BYTES),
  },
  {
    id: 'all-bytes',
    rule: 'data that looks like text, whitespace or padding comes back unchanged',
    needs: ['small-data'],
    check: (proxy) =>
      checkEach(ODD_DATA, (plaintext) => roundTrip(proxy, { ...createData(), plaintext })),
  },
  {
    id: 'large-data',
    rule: 'data of 4,300 bytes is accepted',
    needs: ['small-data'],
    check: async (proxy) => {
      await roundTrip(proxy, createData({ data: XKS_BOUNDS.data_bytes }));
      await acceptData(
        proxy,
        (length) => length > SMALL_MAX_BYTES && length < XKS_BOUNDS.data_bytes,
      );
    },
  },
  {
    id: 'large-additional-data',
    rule: 'additional data of 8,192 bytes is accepted',
    needs,
    check: async (proxy) => {
      await roundTrip(proxy, createData({ aad: XKS_BOUNDS.aad_bytes }));
      const shorter = AAD_LENGTHS.slice(0, -1).map((aad) => ({ aad }));
      await acceptLengths(proxy, shorter, 'additional-data-lengths');
    },
  },
  {
    id: 'long-arns',
    rule: 'ARNs of 2,048 characters are accepted',
    needs,
    check: async (proxy) => {
      const caller = describeLongCaller(proxy);
      await checkRoutes(
        proxy,
        ['GetKeyMetadata'],
        (operation, request) => proxy.succeed(operation, request),
        caller,
      );
      await roundTrip(proxy, createData(), caller);
    },
  },
  {
    id: 'largest-request',
    rule: 'the largest data, additional data and ARNs are accepted together',
    needs: ['large-data', 'large-additional-data'],
    check: (proxy) => {
      const data = createData({ data: XKS_BOUNDS.data_bytes, aad: XKS_BOUNDS.aad_bytes });
      return roundTrip(proxy, data, proxy.passed.has('long-arns') ? describeLongCaller(proxy) : {});
    },
  },
  {
    id: 'kms-operations',
    rule:
      'the requests for GenerateDataKey, ' +
      'GenerateDataKeyWithoutPlaintext and ReEncrypt are accepted',
    needs,
    check: (proxy) =>
      checkEach(
        ['GenerateDataKey', 'GenerateDataKeyWithoutPlaintext', 'ReEncrypt'],
        async (kmsOperation) => {
          const sample = await encrypt(proxy, toEncrypt(proxy, createData(), { kmsOperation }));
          await decryptForOther(proxy, sample, { kmsOperation });
          await decrypt(proxy, sample, { kmsOperation: 'ReEncrypt' });
        },
      ),
  },
  {
    id: 'unknown-operation',
    rule: 'an unknown kmsOperation is not refused as invalid',
    needs: ['health', 'kms-operations'],
    check: (proxy) =>
      checkRoutes(
        proxy,
        ALL_ROUTES,
        async (operation, request) => {
          // authorization may deny it, except for the proxy's health
          const mayDeny = KEY_ROUTES.some((one) => one === operation);
          if (mayDeny && (await proxy.send(operation, request)).status === 403) return;
          await proxy.succeed(operation, request);
        },
        { kmsOperation: 'BulkEncrypt' },
      ),
  },
  {
    id: 'request-id',
    rule: 'a kmsRequestId of any form is accepted',
    needs: ['health', 'later-decrypt'],
    check: (proxy) =>
      checkRoutes(proxy, ALL_ROUTES, (operation, request) => proxy.succeed(operation, request), {
        kmsRequestId: 'no UUID: 1/2',
      }),
  },
  {
    id: 'service-principals',
    rule:
      'a service and "AWS Internal" are accepted as principals, and ' +
      'decrypt what others have encrypted',
    needs,
    check: (proxy) => acceptCallers(proxy, SERVICE_CALLERS),
  },
  {
    id: 'optional-metadata',
    rule: 'the optional fields of requestMetadata are accepted',
    needs,
    check: (proxy) => acceptCallers(proxy, [viaService(proxy, 's3'), VIA_VPC]),
  },
  {
    id: 'future-fields',
    rule: 'fields that KMS may add to requestMetadata later are accepted',
    needs: ['health', 'optional-metadata'],
    check: (proxy) =>
      checkRoutes(proxy, ALL_ROUTES, (operation, request) => {
        const requestMetadata = { ...request.requestMetadata, addedLater: { tags: ['a'] } };
        return proxy.succeed(operation, { ...request, requestMetadata });
      }),
  },
  {
    id: 'overlapping-requests',
    rule: 'overlapping requests with different data get their own answers',
    needs: ['small-data'],
    check: async (proxy) => {
      const requests = Array.from({ length: OVERLAPPING }, (_, i) =>
        toEncrypt(proxy, createData({ data: 32 + (i % 2) })),
      );
      const samples = await overlap(requests.map((request) => encrypt(proxy, request)));
      await overlap(samples.map((sample) => decrypt(proxy, sample)));
    },
  },
];
