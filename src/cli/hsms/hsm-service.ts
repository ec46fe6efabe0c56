// Many refusals advise starting an HSM, and the next command must then find it in service.
import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { LIMITS } from '../../core/limits.js';
import { line } from '../../core/text/printable-text.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { callOperator } from '../../installation/operator-client.js';
import type { HsmState, HsmStatus } from '../../protocol/keyspan/operator.js';

const SERVING: readonly HsmState[] = ['ACTIVE', 'DEGRADED'];
const ENTERING_SERVICE: readonly HsmState[] = ['STARTING', 'JOINING', 'CATCHING_UP'];
/** These may describe an attempt from before the command, and the supervisor makes another one. */
const RETRIED: readonly HsmState[] = ['FAILED', 'HUNG'];
const POLL_MS = 50;

/** @throws KeyspanError KeyspanRefused if the HSM does not go into service */
export async function waitForService(home: Home, id: string): Promise<HsmStatus> {
  const endOfWork = deadlineIn(LIMITS.work_timeout_ms);
  const endOfRetries = deadlineIn(LIMITS.hsm_start_timeout_ms);
  const mayStillServe = ({ state, lacksProgram }: HsmStatus): boolean => {
    if (ENTERING_SERVICE.includes(state)) return !hasPassed(endOfWork);
    return RETRIED.includes(state) && !lacksProgram && !hasPassed(endOfRetries);
  };
  for (;;) {
    const hsm = await readStatus(home, id);
    if (SERVING.includes(hsm.state)) return hsm;
    if (!mayStillServe(hsm)) throw notInService(hsm);
    await pause(POLL_MS);
  }
}

async function readStatus(home: Home, id: string): Promise<HsmStatus> {
  const clusters = listClusters(await callOperator(home, 'Status'));
  const hsm = clusters.flatMap(({ hsms }) => hsms).find((listed) => listed.id === id);
  if (!hsm) throw new KeyspanError('KeyspanRefused', `${id} was removed while it was starting.`);
  return hsm;
}

function notInService({ id, state, reason }: HsmStatus): KeyspanError {
  const cause = reason === undefined ? '' : line` (${reason})`;
  const message = `${id} did not go into service, and is ${state}${cause}.`;
  return new KeyspanError('KeyspanRefused', `${message} \`keyspan status\` gives the next step.`);
}
