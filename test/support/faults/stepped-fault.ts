import { readdirSync } from 'node:fs';
import { expect } from 'vitest';
import { isUsedUp } from '../../../src/core/faults/fault-rules.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { StepName } from '../../../src/cluster/fault-injector.js';
import type { FaultAction, FaultRule } from '../../../src/core/faults/fault-rules.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ClusterCheck } from '../../../src/protocol/keyspan/repair-actions.js';
import type {
  OperatorAction,
  OperatorResults,
  HsmStatus,
} from '../../../src/protocol/keyspan/operator.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { eventually } from '../daemon/daemon-fixture.js';
import type { FaultScene } from './fault-scene.js';

/** Calls an admin action, with a timeout that allows for joins on a slow machine. */
export const operate = <A extends OperatorAction>(
  { daemon }: FaultScene,
  action: A,
  params: object = {},
): Promise<OperatorResults[A]> =>
  callOperator(daemon.home, action, params, 2 * LIMITS.operator_timeout_ms);

const DAY_MS = 86_400_000;

/** Advances the daemon's simulated clock. */
export const advance = (scene: FaultScene, days: number): Promise<unknown> =>
  operate(scene, 'ClockAdvance', { byMs: days * DAY_MS });

/**
 * Injects a fault, by default a crash, into the next such operation of an HSM or of the next HSM
 * process.
 */
export async function armHsm(
  scene: FaultScene,
  fault: {
    hsm: string;
    operation: HsmOperation;
    when: FaultRule['when'];
    action?: FaultAction;
  },
): Promise<void> {
  const { hsm, operation, when, action = { do: 'crash' } } = fault;
  await operate(scene, 'FaultAdd', { hsm, rule: { operation, when, nth: 1, times: 1, action } });
}

/** Kills the daemon at the given step of its work, and starts it again. */
export async function killDaemonAt(
  scene: FaultScene,
  step: StepName,
  work: () => Promise<unknown>,
): Promise<void> {
  const { pid } = scene.daemon;
  const rule = { operation: step, when: 'after', nth: 1, times: 1, action: { do: 'crash' } };
  await operate(scene, 'FaultAdd', { hsm: 'daemon', rule });
  // the request either fails because the daemon died, or was answered before that
  await work().catch(() => undefined);
  await eventually(async () => (isGone(pid) ? true : undefined), `the daemon exits at ${step}`);
  await scene.daemon.kill();
  await scene.daemon.up(scene.options);
}

/**
 * Repeats `work` until the fault has fired. Long operations go to the least busy HSM, which may not
 * be the one with the fault.
 */
export async function repeatUntilFaultFires(
  scene: FaultScene,
  work: () => Promise<unknown>,
): Promise<void> {
  await eventually(async () => {
    await work();
    return (await operate(scene, 'FaultList')).faults.every(isUsedUp) ? true : undefined;
  }, 'the fault triggers');
}

/** Waits until a new process has replaced the HSM's killed one. */
export async function waitForRestart(scene: FaultScene, { id, pid }: HsmStatus): Promise<void> {
  await eventually(async () => {
    const now = (await scene.daemon.hsms()).find((hsm) => hsm.id === id);
    return now?.state === 'ACTIVE' && now.pid !== pid ? true : undefined;
  }, `${id} is killed and becomes active again`);
}

/** Checks that every injected fault has fired. */
export async function expectFaultsFired(scene: FaultScene): Promise<void> {
  const { faults } = await operate(scene, 'FaultList');
  expect(faults.filter((fault) => !isUsedUp(fault))).toEqual([]);
}

function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch {
    return true;
  }
}

/** Waits until every HSM is serving and has all its keys, without a manual repair. */
export async function waitUntilSettled(scene: FaultScene): Promise<ClusterCheck> {
  await scene.daemon.allActive();
  return await eventually(async () => {
    const check = await operate(scene, 'ClusterCheck');
    const isClean = check.clean && check.intents + check.destroyed === 0;
    return isClean && check.hsms.every(({ answered }) => answered) ? check : undefined;
  }, 'a clean check of all HSMs');
}

/**
 * Like `waitUntilSettled`, but also checks that the HSMs hold exactly the live keys and can decrypt
 * with them, and that no stale directory or process is left.
 */
export async function expectRecovered(scene: FaultScene): Promise<void> {
  const { live } = await waitUntilSettled(scene);
  const hsms = await scene.daemon.hsms();
  expect(hsms.map(({ keys }) => keys)).toEqual(hsms.map(() => live));
  await scene.expectHealthy();
  const ids = hsms.map(({ id }) => id).sort();
  expect(readdirSync(scene.daemon.home.hsms).sort()).toEqual(ids);
  await eventually(async () => {
    const running = new Set(scene.daemon.processes());
    const served = (await scene.daemon.hsms()).map(({ pid }) => pid ?? 0);
    return running.size === served.length && served.every((pid) => running.has(pid))
      ? true
      : undefined;
  }, "only the HSMs' processes are left");
}
