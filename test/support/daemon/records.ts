import { randomUUID } from 'node:crypto';
import type { Home } from '../../../src/core/home-paths.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { CheckTarget } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import type { RecordPlan } from '../../../src/protocol/keyspan/record.js';
import { toReport } from '../../../src/verdicts/check/report.js';

const ids = new Map<string, string>();

export async function finishRecord(home: Home) {
  const id = ids.get(home.root) ?? '';
  ids.delete(home.root);
  return await callOperator(home, 'RecordFinish', { id });
}

/** Starts a record in place of the home's last one, which a restart may have ended. */
export async function startRecord(home: Home, plan: Partial<RecordPlan>): Promise<void> {
  if (ids.has(home.root)) await finishRecord(home).catch(() => undefined);
  const id = randomUUID();
  ids.set(home.root, id);
  await callOperator(home, 'RecordStart', { ...plan, id });
}

export const startCheck = (home: Home, { target = 'cloudhsm' }: { target?: CheckTarget } = {}) =>
  startRecord(home, { check: target });

/** The report on everything since `startCheck`. */
export const readCheck = async (home: Home) =>
  toReport(await callOperator(home, 'RecordRead', { id: ids.get(home.root) ?? '' }));
