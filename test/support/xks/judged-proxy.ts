import type { Load } from '../../../src/verdicts/xks-check/load.js';
import { examine, type ProxyReport } from '../../../src/verdicts/xks-check/examination.js';
import type { ProxyPlan } from '../../../src/verdicts/xks-check/plan.js';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';
import { CREDENTIALS, DENIED_PRINCIPAL } from './proxy-guards.js';
import { tlsText, type XksProxy } from './xks-proxy.js';

export const LIGHT_LOAD = { rate: 200, seconds: 0.02 };

/** A plan with the further keys, credential and caller that let every clause be tested. */
export function planFor(proxy: XksProxy, changes: Partial<ProxyPlan> = {}): ProxyPlan {
  if (!proxy.keys.has('other')) {
    proxy.addKey('other');
    proxy.addKey('disabled').status = 'DISABLED';
    proxy.addKey('unusable').usage = ['WRAP'];
  }
  const [, [accessKeyId, secret]] = CREDENTIALS;
  return {
    access: proxy.access,
    settings: { addresses: new AllowedAddresses(), ca: tlsText().ca },
    keyId: 'external-1',
    otherKey: 'other',
    disabledKey: 'disabled',
    unusableKey: 'unusable',
    deniedPrincipal: DENIED_PRINCIPAL,
    otherAccess: { ...proxy.access, accessKeyId, secretAccessKey: Buffer.from(secret) },
    ...changes,
  };
}

export const judge = async (plan: ProxyPlan, load: Load = LIGHT_LOAD): Promise<ProxyReport> =>
  (await examine(plan, load)).report;

/** The ids of the clauses that have failed. The latency is not among them. */
export const listFailed = ({ clauses }: ProxyReport): string[] =>
  clauses.filter(({ passed }) => !passed).map(({ id }) => id);

/** Like `listFailed`, without the clauses that failed in the same way as an earlier one. */
export const listFirstFailed = ({ clauses }: ProxyReport): string[] =>
  clauses
    .filter((clause) => !clause.passed && !clause.groupedWith && !clause.resembles)
    .map(({ id }) => id);
