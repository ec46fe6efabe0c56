// How to bring a cluster's HSMs back into service. The status and the hints under errors share it.
import { findRevival } from '../advice.js';
import { inlineSh, sh } from '../text/shell-words.js';

export interface ObservedHsm {
  readonly id: string;
  readonly state: string;
  /** the name of its machine, if that machine is down */
  readonly downMachine?: string | undefined;
  /** whether it cannot start because its daemon has lost Node.js or Keyspan's files */
  readonly lacksProgram?: boolean | undefined;
}

export interface HsmAdvice {
  /** names each HSM that is out of service, with its state */
  readonly reason: string;
  /** absent if the commands are all that it takes */
  readonly advice?: string;
  readonly commands: readonly string[];
}

type Need = 'nothing' | 'revival' | 'machine' | 'time' | 'repair' | 'restart';

const NEEDS: Readonly<Record<string, Need>> = {
  ACTIVE: 'nothing',
  DEGRADED: 'nothing',
  KILLED: 'revival',
  STOPPED: 'revival',
  PAUSED: 'revival',
  STARTING: 'time',
  JOINING: 'time',
  CATCHING_UP: 'time',
  HUNG: 'time',
  FAILED: 'repair',
};

function findNeed({ state, downMachine, lacksProgram }: ObservedHsm): Need {
  const need = lacksProgram ? 'restart' : (NEEDS[state] ?? 'time');
  return need !== 'nothing' && downMachine !== undefined ? 'machine' : need;
}

/** @returns undefined if every HSM is in service */
export function adviseOnHsms(cluster: string, hsms: readonly ObservedHsm[]): HsmAdvice | undefined {
  const needing = (need: Need): ObservedHsm[] => hsms.filter((hsm) => findNeed(hsm) === need);
  const absent = hsms.filter((hsm) => findNeed(hsm) !== 'nothing');
  if (absent.length === 0) return undefined;
  const machines = new Set(needing('machine').map(({ downMachine }) => downMachine));
  // an HSM that may still return may have keys that the others lack
  const mayWipe = absent.length < hsms.length && absent.length === needing('repair').length;
  const stranded = needing('restart');
  const sentences = [
    ...(stranded.length > 0 ? [describeLostProgram(stranded)] : []),
    ...Array.from(machines, (name) => `Start Keyspan on the machine ${name}.`),
    ...needing('time').map(({ id }) => `Wait until Keyspan has made ${id} ACTIVE.`),
    ...needing('repair').map(adviseRepair),
    ...(mayWipe ? [offerRecovery(cluster), ...absent.map(offerWipe)] : []),
  ];
  const revivals = absent.flatMap((hsm) => findRevival(hsm)?.command ?? []);
  const restart = stranded.length > 0 ? [sh`keyspan restart`] : [];
  const hasOthers = revivals.length + stranded.length < absent.length;
  const list = hasOthers ? [sh`keyspan hsm list --cluster ${cluster}`] : [];
  return {
    reason: `${absent.map(({ id, state }) => `${id} is ${state}`).join(', ')}.`,
    ...(sentences.length > 0 && { advice: sentences.join(' ') }),
    commands: [...restart, ...revivals, ...list],
  };
}

export const describeLostProgram = (hsms: readonly Pick<ObservedHsm, 'id'>[]): string =>
  `${hsms.map(({ id }) => id).join(' and ')} cannot start, because Node.js or Keyspan's files ` +
  'have been moved or deleted. Restart the daemon on the same machine, which keeps every key.';

const adviseRepair = ({ id }: ObservedHsm): string =>
  `${id} cannot start, and the list of HSMs says why. ` +
  'Remove the cause, and Keyspan starts it again.';

const offerRecovery = (cluster: string): string =>
  'If keys are missing, first bring back what the backups have, with ' +
  `${inlineSh`keyspan cluster recover-lost --cluster ${cluster}`}.`;

const offerWipe = ({ id }: ObservedHsm): string =>
  `If the token of ${id} is gone for good, ` +
  `replace the HSM with ${inlineSh`keyspan hsm wipe ${id}`}. ` +
  'That destroys its files, with any key that only they hold.';
