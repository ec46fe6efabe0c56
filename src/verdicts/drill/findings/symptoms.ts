// What a program did wrong after a failure, as someone who runs the program sees it.
import type { FailureName } from '../../../protocol/keyspan/drill/drill.js';
import type { DrillRow } from '../rows.js';
import { hasNotRecovered } from '../verdict.js';

interface Symptom {
  readonly title: string;
  /** what helps without a change to the program's code */
  readonly workaround: string;
}

const HEALTH_CHECK = 'a health check that uses a key';
const RESTART_SERVER = `Restart a server when ${HEALTH_CHECK} fails.`;

const SYMPTOMS = {
  hangs: {
    title: 'The program hangs',
    workaround: `Set its timeouts, if it has any, and restart it when ${HEALTH_CHECK} times out.`,
  },
  serverExits: {
    title: 'The server exits',
    workaround: "Let a supervisor restart it, for example with systemd's Restart=always.",
  },
  commandFails: {
    title: 'The command fails',
    workaround: `Retry a failed job several times, with pauses. ${RESTART_SERVER}`,
  },
  neverRecovers: {
    title: 'The program does not recover',
    workaround:
      'Look for a setting to reconnect or retry, ' +
      `or restart the program when ${HEALTH_CHECK} fails.`,
  },
  // the command may be a job, or a script that sends requests to a server
  givesUpSilently: {
    title: 'The program does not recover',
    workaround:
      'Look for a setting to reconnect or retry. ' +
      `Check a job's results instead of its exit code. ${RESTART_SERVER}`,
  },
  losesRequests: {
    title: 'The server loses requests',
    workaround: 'Let its clients or its load balancer repeat the requests that fail.',
  },
  leavesWorkUndone: {
    title: 'The command exits with 0, but leaves work undone',
    workaround: 'Check the results instead of the exit code, and repeat the work that is missing.',
  },
} satisfies Record<string, Symptom>;

const SDK_RETRIES =
  'Try AWS_RETRY_MODE=standard and AWS_MAX_ATTEMPTS=5, which most AWS SDKs read. ' +
  "Retry settings in the program's code override them.";

/** What to try before the symptom's workaround. */
const FIRST_STEPS: Partial<Record<FailureName, string>> = {
  'cloudhsm-throttles': 'Add HSMs, or send fewer requests at once.',
  'kms-throttles': SDK_RETRIES,
  'kms-internal-error': SDK_RETRIES,
  'response-lost': 'Check whether the failed call has left a key or another change.',
};

function findSymptom(row: DrillRow): Symptom {
  const { result, symptom, probes, failure, run, recovery, failedAttempt } = row;
  if (result === 'hung') return SYMPTOMS.hangs;
  if (symptom === 'server exits') return SYMPTOMS.serverExits;
  // these rows are not judged by their exit code
  if (probes) return hasNotRecovered(recovery) ? SYMPTOMS.neverRecovers : SYMPTOMS.losesRequests;
  if (failure === 'kms-away') return SYMPTOMS.neverRecovers;

  if (run?.code !== 0 || failedAttempt) return SYMPTOMS.commandFails;
  return hasNotRecovered(recovery) ? SYMPTOMS.givesUpSilently : SYMPTOMS.leavesWorkUndone;
}

const VIOLATIONS: Readonly<Record<NonNullable<DrillRow['violation']>, string>> = {
  'second grant': 'The program leaves a second grant',
  'deleted key': 'The program deletes a key that it still needs',
  'changed state': 'The program leaves a key, an alias or a cluster in a wrong state',
  'refused fallback': "The program's fallback cannot work",
  'unread state': 'The command exits with 0, but has not read the state',
  'hidden error': 'The command fails without showing the error',
};

export const nameSymptom = (row: DrillRow): string =>
  row.violation ? VIOLATIONS[row.violation] : findSymptom(row).title;

export const describeSymptom = (row: DrillRow): string =>
  `${nameSymptom(row)} when ${row.description}`;

const WITHOUT_CODE = "If you cannot change the program's code:";

/** Advises someone who runs the program, but did not write it. */
export function adviseOperator(all: readonly DrillRow[]): string[] {
  // more attempts would only get the other error more often
  const rows = all.filter(({ commonCause }) => commonCause !== 'other error');
  const firstSteps = rows.flatMap(({ failure }) => FIRST_STEPS[failure] ?? []);
  const steps = new Set([...firstSteps, ...rows.map((row) => findSymptom(row).workaround)]);
  return steps.size > 0 ? [[WITHOUT_CODE, ...steps].join(' ')] : [];
}
