import { LIMITS } from '../../core/limits.js';
import { ROLLBACK_MS, dueAt, shownState } from '../records/cluster-states.js';
import type { RunningCluster } from '../running-cluster.js';
import { refused, wrongState } from './refusals.js';

export const HSM1 = 'hsm1.medium';
const HSM2 = 'hsm2m.medium';
const UNSUPPORTED = 'Provided HsmType is not supported.';

/** Explains for the audit log why CreateCluster refused a type, which AWS's message does not. */
export const explainRefusedType = ({ message }: Error, hsmType: string): string | undefined =>
  message === UNSUPPORTED && hsmType === HSM1
    ? `AWS no longer creates ${HSM1} clusters. Use ${HSM2}, or set allowHsm1: true in keyspan.yaml.`
    : undefined;

/** @throws KeyspanError CloudHsmInvalidRequestException if these settings are not allowed */
export function checkHsmType(
  {
    hsmType,
    mode,
    networkType,
  }: { hsmType: string; mode?: string | undefined; networkType: string },
  allowsHsm1: boolean,
): void {
  const known = hsmType === HSM2 || (hsmType === HSM1 && allowsHsm1);
  if (!known) throw refused(UNSUPPORTED);
  if (hsmType === HSM2) return;
  if (mode === 'NON_FIPS') throw refused(`Mode NON_FIPS needs the HsmType ${HSM2}.`);
  if (networkType === 'DUALSTACK') throw refused(`DUALSTACK needs the HsmType ${HSM2}.`);
}

/**
 * Upgrades a cluster to the newer HSM type, or rolls that back within a day.
 * @throws KeyspanError CloudHsmInvalidRequestException
 */
export async function changeHsmType(
  cluster: RunningCluster,
  hsmType: string,
  nowMs: number,
  timeScale: number,
): Promise<void> {
  const { record, members } = cluster;
  const state = shownState(record, nowMs);
  if (state !== 'ACTIVE') throw wrongState(record, state);
  if (hsmType === record.hsmType) throw refused(`Cluster '${record.id}' already has that HsmType.`);
  const isRollback = hsmType === record.formerHsmType && nowMs < (record.rollbackUntilMs ?? 0);
  const isUpgrade = record.hsmType === HSM1 && hsmType === HSM2;
  if (!isRollback && !isUpgrade) throw refused(UNSUPPORTED);
  if (members.length >= LIMITS.hsms_per_cluster_max) {
    throw refused(`The HsmType of a cluster with ${members.length} HSMs cannot be changed.`);
  }
  const dueMs = dueAt('modifyType', nowMs, timeScale, Math.max(1, members.length));
  await cluster.changeRecord((now) => ({
    ...now,
    hsmType,
    dueMs,
    state: isRollback ? 'ROLLBACK_IN_PROGRESS' : 'MODIFY_IN_PROGRESS',
    formerHsmType: isRollback ? null : now.hsmType,
    rollbackUntilMs: isRollback ? null : Math.floor(nowMs + ROLLBACK_MS),
  }));
}
