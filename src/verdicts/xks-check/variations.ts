// The ways in which KMS's requests differ from the usual one. A proxy may have a path of its own
// for any of them, so the clauses try each, and change only one thing at a time.
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { XksErrorName } from '../../protocol/xks/errors.js';
import { AWS_INTERNAL } from '../../protocol/xks/kms-requests.js';
import type { XksOperation } from '../../protocol/xks/operations.js';
import type { Deviation } from './deviation.js';
import {
  buildRequest,
  checkTogether,
  createData,
  encrypt,
  KEY_ROUTES,
  toDecrypt,
  toEncrypt,
  USUAL_LENGTHS,
  type Caller,
  type Lengths,
} from './kms-calls.js';
import { checkEach, inContext } from './outcomes.js';
import type { Probe, Sample } from './probe.js';

const beside = (lengths: readonly number[]): number[] =>
  lengths.flatMap((length) => [length - 1, length, length + 1]);

const listMultiples = (step: number, max: number): number[] =>
  Array.from({ length: Math.floor(max / step) }, (_, at) => (at + 1) * step);

const sortLengths = (lengths: readonly number[]): number[] =>
  [...new Set(lengths)].sort((a, b) => a - b);

/** With each kind of padding in Base64, and around the sizes of AES's blocks and of buffers. */
export const DATA_LENGTHS = sortLengths([
  ...beside([2, 16, 32, 64, 128, 256, 512, ...listMultiples(1_024, XKS_BOUNDS.data_bytes)]),
  ...listMultiples(256, XKS_BOUNDS.data_bytes),
  48,
  XKS_BOUNDS.data_bytes,
]);

export const AAD_LENGTHS = sortLengths([
  ...beside([16, 32, 256, 1_024, 4_096]),
  1,
  64,
  128,
  512,
  2_048,
  XKS_BOUNDS.aad_bytes - 1,
  XKS_BOUNDS.aad_bytes,
]);

export interface Variation {
  /** the clause which shows that the proxy serves such a request, if any does */
  readonly clause?: string;
  /** the operations for which KMS sends it */
  readonly routes: readonly XksOperation[];
  readonly caller?: Caller;
  readonly lengths?: Partial<Lengths>;
}

export const CRYPTOGRAPHY = ['Encrypt', 'Decrypt'] as const;

export const viaService = ({ plan }: Probe, service: string): Caller => ({
  kmsViaService: `${service}.${plan.access.region}.amazonaws.com`,
});

/** KMS sends these two fields together. */
export const VIA_VPC: Caller = {
  awsSourceVpc: 'vpc-0123456789abcdef0',
  awsSourceVpce: 'vpce-0123456789abcdef0',
};

export const SERVICE_CALLERS: readonly Caller[] = [
  { awsPrincipalArn: 'ec2.amazonaws.com' },
  { awsPrincipalArn: AWS_INTERNAL },
];

export function listVariations(proxy: Probe): Variation[] {
  const ofCallers = (clause: string, routes: Variation['routes'], callers: readonly Caller[]) =>
    callers.map((caller) => ({ clause, routes, caller }));
  return [
    ...ofCallers('health', ['GetHealthStatus'], [{ kmsOperation: 'ConnectCustomKeyStore' }]),
    ...ofCallers(
      'kms-operations',
      ['Encrypt'],
      [{ kmsOperation: 'GenerateDataKey' }, { kmsOperation: 'GenerateDataKeyWithoutPlaintext' }],
    ),
    ...ofCallers('kms-operations', CRYPTOGRAPHY, [{ kmsOperation: 'ReEncrypt' }]),
    ...ofCallers('optional-metadata', KEY_ROUTES, [viaService(proxy, 's3'), VIA_VPC]),
    ...ofCallers('service-principals', CRYPTOGRAPHY, SERVICE_CALLERS),
    { clause: 'optional-fields', routes: CRYPTOGRAPHY, lengths: { aad: 0 } },
    { clause: 'large-data', routes: CRYPTOGRAPHY, lengths: { data: XKS_BOUNDS.data_bytes } },
    {
      clause: 'large-additional-data',
      routes: CRYPTOGRAPHY,
      lengths: { aad: XKS_BOUNDS.aad_bytes },
    },
  ];
}

export const isServed = ({ passed }: Probe, { clause }: Variation): boolean =>
  clause !== undefined && passed.has(clause);

/** Leaves out what the proxy refuses anyway, so that one fault does not fail many clauses. */
export const listServed = (proxy: Probe, operation: XksOperation): Variation[] =>
  listVariations(proxy).filter(
    (variation) => variation.routes.includes(operation) && isServed(proxy, variation),
  );

export function describeVariation({
  caller = {},
  lengths = {},
}: Omit<Variation, 'routes'>): string {
  const { data, aad } = lengths;
  const parts = Object.entries(caller).map(([field, value]) => `${field} ${value}`);
  if (data !== undefined) parts.push(`data of length ${data}`);
  if (aad !== undefined)
    parts.push(aad ? `additional data of length ${aad}` : 'no additional data');
  return `with ${parts.join(' and ')}`;
}

/** Encrypts only if no earlier ciphertext has these lengths. */
export async function provideSample(proxy: Probe, lengths: Partial<Lengths> = {}): Promise<Sample> {
  const { data, aad } = { ...USUAL_LENGTHS, ...lengths };
  const earlier = proxy.samples.findLast(
    ({ plaintext, additionalAuthenticatedData = [] }) =>
      plaintext.length === data && additionalAuthenticatedData.length === aad,
  );
  return earlier ?? (await encrypt(proxy, toEncrypt(proxy, createData(lengths))));
}

export async function buildVariation(
  proxy: Probe,
  operation: XksOperation,
  { caller, lengths }: Variation,
): Promise<object> {
  if (operation === 'Encrypt') return toEncrypt(proxy, createData(lengths), caller);
  if (operation === 'Decrypt') return toDecrypt(proxy, await provideSample(proxy, lengths), caller);
  return buildRequest(proxy, operation, caller);
}

/** Call it once the usual request has been refused. A policy may deny a variation first. */
export const refuseVariations = (
  proxy: Probe,
  names: readonly [XksErrorName, ...XksErrorName[]],
  routes: readonly XksOperation[],
  deviation: Deviation,
): Promise<void> =>
  checkEach(routes, (operation) =>
    checkTogether(proxy, listServed(proxy, operation), (variation) =>
      inContext(describeVariation(variation), async () => {
        const request = await buildVariation(proxy, operation, variation);
        await proxy.refuse([...names, 'AccessDeniedException'], operation, request, deviation);
      }),
    ),
  );

/** What no run tries, however many options it has. */
export const UNTRIED: readonly string[] = [
  `all but ${DATA_LENGTHS.length} lengths of data and ${AAD_LENGTHS.length} of additional data`,
  'most combinations of length, operation and caller',
];
