// The requests of KMS, as the clauses send them.
import { randomBytes, randomUUID } from 'node:crypto';
import { findAwsPartition } from '../../core/arn.js';
import { equalConstantTime, formatBase64 } from '../../core/bytes.js';
import { integrityValue } from '../../protocol/xks/integrity.js';
import {
  buildDecrypt,
  buildEncrypt,
  buildHealth,
  buildKeyMetadata,
  digestAad,
  requireIntegrity,
  requireSameLength,
  type RequestMetadata,
} from '../../protocol/xks/kms-requests.js';
import type { XksOperation } from '../../protocol/xks/operations.js';
import type { XksRequests } from '../../protocol/xks/requests.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import { CAUSES } from './advice/causes.js';
import type { Deviation } from './deviation.js';
import { findKmsKey } from './kms-keys.js';
import { checkEach, requireAsKms, requireThat, Untested } from './outcomes.js';
import type { ProxyPlan } from './plan.js';
import type { Probe, Sample } from './probe.js';

export type Data = Pick<Sample, 'plaintext' | 'additionalAuthenticatedData'>;
export type Caller = Partial<RequestMetadata>;

/** It is no valid text, has `+` and `/` in Base64, and begins and ends with a zero. */
export function createBinary(length: number): Buffer {
  const bytes = randomBytes(length);
  Buffer.of(0, 0xff, 0xfe, 0xfb, 0xff, 0xbf).copy(bytes);
  return bytes.fill(0, length - 1);
}

/** In bytes. A request with no additional data lacks that field. */
export interface Lengths {
  readonly data: number;
  readonly aad: number;
}

/** those of a data key, and of the digest of an encryption context */
export const USUAL_LENGTHS: Lengths = { data: 32, aad: 32 };

export function createData({ data = USUAL_LENGTHS.data, aad }: Partial<Lengths> = {}): Data {
  const plaintext = createBinary(data);
  if (aad === 0) return { plaintext };
  const additionalAuthenticatedData =
    aad === undefined ? digestAad(randomBytes(32)) : createBinary(aad);
  return { plaintext, additionalAuthenticatedData };
}

export function describeCaller(
  plan: ProxyPlan,
  kmsOperation: string,
  caller: Caller = {},
): RequestMetadata {
  const start = `arn:${findAwsPartition(plan.access.region)}`;
  return {
    awsPrincipalArn: plan.principal ?? `${start}:iam::123456789012:user/Alice`,
    kmsKeyArn: findKmsKey(plan),
    kmsOperation,
    kmsRequestId: randomUUID(),
    ...caller,
  };
}

export const toEncrypt = (
  { plan }: Probe,
  data = createData(),
  caller?: Caller,
): XksRequests['Encrypt'] => buildEncrypt(describeCaller(plan, 'Encrypt', caller), data);

export const toDecrypt = (
  { plan }: Probe,
  sample: Sample,
  caller?: Caller,
): XksRequests['Decrypt'] =>
  buildDecrypt(describeCaller(plan, 'Decrypt', { kmsKeyArn: sample.kmsKeyArn, ...caller }), sample);

export function checkIntegrity(
  proxy: Probe,
  request: XksRequests['Encrypt'],
  answer: XksResponses['Encrypt'],
): void {
  const { additionalAuthenticatedData } = request;
  const value = formatBase64(integrityValue({ ...answer, additionalAuthenticatedData }));
  requireAsKms(() => requireIntegrity(request, answer), {
    symptom: 'integrity value',
    exchange: proxy.exchanges.get(answer),
    expected: `"ciphertextDataIntegrityValue":"${value}"`,
    advice: CAUSES.wrongIntegrity,
  });
}

export function toSample(request: XksRequests['Encrypt'], answer: XksResponses['Encrypt']): Sample {
  const { plaintext, additionalAuthenticatedData, requestMetadata } = request;
  const { ciphertextDataIntegrityValue: _, ...outer } = answer;
  return { ...outer, plaintext, additionalAuthenticatedData, kmsKeyArn: requestMetadata.kmsKeyArn };
}

/** Encrypts, and demands of the answer what KMS does. */
export async function encrypt(
  proxy: Probe,
  request = toEncrypt(proxy),
  deviation?: Deviation,
): Promise<Sample> {
  const answer = await proxy.succeed('Encrypt', request, deviation);
  const exchange = proxy.exchanges.get(answer);
  requireAsKms(() => requireSameLength(request, answer), {
    exchange,
    expected: `a ciphertext of ${request.plaintext.length} bytes`,
    observed: { kind: 'malformed' },
  });
  const isAsked = request.ciphertextDataIntegrityValueAlgorithm !== undefined;
  if (isAsked && proxy.passed.has('integrity-value')) checkIntegrity(proxy, request, answer);
  const sample = toSample(request, answer);
  proxy.samples.push(sample);
  if (exchange) proxy.exchanges.set(sample, exchange);
  return sample;
}

export async function decrypt(
  proxy: Probe,
  sample: Sample,
  caller?: Caller,
  deviation?: Deviation,
): Promise<void> {
  const answer = await proxy.succeed('Decrypt', toDecrypt(proxy, sample, caller), deviation);
  const { plaintext } = answer;
  const [got, wanted] = [plaintext.length, sample.plaintext.length];
  const lengths = got === wanted ? '' : `, of ${got} bytes instead of ${wanted}`;
  requireThat(
    equalConstantTime(plaintext, sample.plaintext),
    `Decrypt returns a different plaintext${lengths}`,
    {
      exchange: proxy.exchanges.get(answer),
      expected: `{"plaintext":"${formatBase64(sample.plaintext)}"}, as given to Encrypt`,
      observed: { kind: 'wrong-plaintext' },
    },
  );
}

export async function roundTrip(proxy: Probe, data: Data, caller?: Caller): Promise<void> {
  await decrypt(proxy, await encrypt(proxy, toEncrypt(proxy, data, caller)), caller);
}

export async function describeKey(
  proxy: Probe,
  keyId: string,
): Promise<XksResponses['GetKeyMetadata']> {
  const request = buildKeyMetadata(describeCaller(proxy.plan, 'CreateKey'));
  const { errorName } = await proxy.send('GetKeyMetadata', request, { keyId });
  if (errorName === 'KeyNotFoundException') throw new Untested(`the proxy has no key ${keyId}`);
  return await proxy.succeed('GetKeyMetadata', request, { keyId });
}

/** Waits for all of them, so that none runs into the next clause. */
export async function overlap<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  await checkEach(work, (request) => request);
  return await Promise.all(work);
}

const PARTS_AT_ONCE = 8;

/** Like `checkEach`, but quicker if the proxy is known to serve overlapping requests. */
export function checkTogether<T>(
  { passed }: Probe,
  parts: readonly T[],
  check: (part: T) => Promise<unknown>,
): Promise<void> {
  const size = passed.has('overlapping-requests') ? PARTS_AT_ONCE : 1;
  const batches = Array.from({ length: Math.ceil(parts.length / size) }, (_, at) =>
    parts.slice(at * size, (at + 1) * size),
  );
  return checkEach(batches, (batch) => overlap(batch.map(check)));
}

export const KEY_ROUTES = ['GetKeyMetadata', 'Encrypt', 'Decrypt'] as const;
export const ALL_ROUTES = ['GetHealthStatus', ...KEY_ROUTES] as const;

/** A request that would succeed. */
export function buildRequest(
  proxy: Probe,
  operation: XksOperation,
  caller: Caller = {},
): XksRequests[XksOperation] {
  if (operation === 'GetKeyMetadata')
    return buildKeyMetadata(describeCaller(proxy.plan, 'CreateKey', caller));
  if (operation === 'Encrypt') return toEncrypt(proxy, createData(), caller);
  if (operation === 'Decrypt') return toDecrypt(proxy, findSample(proxy), caller);
  return buildHealth(caller.kmsOperation ?? 'KmsHealthCheck', caller.kmsRequestId ?? randomUUID());
}

/** @returns the first encryption, which has the form that KMS sends */
export function findSample({ samples: [first] }: Probe): Sample {
  if (!first) throw new Untested('Encrypt has not succeeded');
  return first;
}

/** Checks each of the routes that work. The clause is untested unless all of them do. */
export const checkRoutes = (
  proxy: Probe,
  routes: readonly XksOperation[],
  check: (operation: XksOperation, request: XksRequests[XksOperation]) => Promise<unknown>,
  caller?: Caller,
): Promise<void> =>
  checkEach(routes, async (operation) => {
    if (!proxy.works(operation)) throw new Untested(`${operation} has not succeeded`);
    await check(operation, buildRequest(proxy, operation, caller));
  });
