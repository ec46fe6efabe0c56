// The reasons for which a drill stops after its normal run.
import { printable } from '../../core/text/printable-text.js';
import { explainMissingEvidence, findEvidence, formatFailures } from '../analysis/evidence.js';
import { describeSilent } from '../analysis/record-text.js';
import { indent } from '../finding-text.js';
import { listCausesOfSilence } from '../runner/call-advice.js';
import { nameForJava } from '../runner/java-names.js';
import { isForPkcs11 } from '../runner/prepared-command.js';
import { explainIdleRole } from '../runner/role-report.js';
import type { ObservedRun } from './observed-run.js';
import { formatLastProbe } from './findings/row-finding.js';
import { formatExit } from './row-text.js';
import type { Drill } from './runs.js';
import { scheduleRuns, type Schedule } from './schedule.js';

const NO_CALLS = `No call reached Keyspan in the normal run, so there is nothing to drill. Either:
  - the command uses no PKCS #11 module, and sends nothing to $AWS_ENDPOINT_URL.`;

const ALL_REFUSED =
  'Keyspan refused every request of the normal run, so there is nothing to drill.';

const SET_UP_LEFT_OUT =
  "To drill all calls of the tests' set-up and tear-down, add --include-set-up.";

const ONLY_AWS = '  - the command uses only AWS. Name the failures with --only.';

const CACHE_ADVICE = `  A cache may be answering it, such as one of data keys or TLS sessions.
  Switch the cache off, let it expire after a few uses, or raise --probes until it expires.`;

/** Says why there can be no drill after this normal run. */
export function findObstacle(
  drill: Drill,
  normal: ObservedRun,
  { applies }: Schedule,
): string | undefined {
  const obstacle =
    normal.loss ??
    explainUselessProbe(normal) ??
    explainFailedCommand(normal) ??
    (normal.record && explainIdleRole(normal.record)) ??
    explainSilence(drill, normal);
  if (obstacle) return obstacle;
  const missed = drill.calls?.filter((call) => !canHit(drill, call, normal)) ?? [];
  const unknown = explainUnknownPlaces(drill, normal);
  if (unknown) return unknown;
  if (!applies || missed.length > 0) return explainNothingApplies(missed, normal);
  return explainUnseenProgram(drill, normal);
}

function explainUselessProbe(normal: ObservedRun): string | undefined {
  const { probes } = normal;
  if (!probes) return undefined;
  const stop = (why: string): string =>
    [`${why}, so the drill stops.`, ...indent(formatLastProbe(probes))].join('\n');
  if (probes.ending === 'server exited') {
    return stop(`The server exited (${formatExit(normal)}), but must stay in the foreground`);
  }
  if (probes.ending === 'never ready') return stop('The probe never passed');
  if (probes.ending !== 'passed') return stop('The probe fails without any injected failure');

  const calls = Object.entries(normal.calls);
  const areAllFromStartUp = calls.every(([call, count]) => count === probes.startUpCalls[call]);
  if (calls.length === 0 || !areAllFromStartUp) return undefined;
  return `${stop('The probe causes no call')}\n${CACHE_ADVICE}`;
}

function explainFailedCommand(normal: ObservedRun): string | undefined {
  if (normal.code === 0) return undefined;
  const how = normal.isHung ? 'it reached the time limit' : formatExit(normal);
  return `The command fails without any injected failure (${how}), so the drill stops.`;
}

/** Says that a program of `--program` has made no call, or that no program has. */
function explainSilence({ runner }: Drill, { calls, record }: ObservedRun): string | undefined {
  const silentProgram = describeSilent(record?.selection);
  if (Object.keys(calls).length > 0) return silentProgram;
  if (silentProgram && record?.selection?.ignored.length) return silentProgram;
  if (record?.requests.setUpRequests) return explainMissingEvidence(record, {});
  const refusals = record ? formatFailures(record.requests) : [];
  if (refusals.length > 0) return [ALL_REFUSED, ...refusals].join('\n');
  return runner.installation && `${NO_CALLS}\n${listCausesOfSilence(runner.installation)}`;
}

const canHit = (drill: Drill, call: string, normal: ObservedRun): boolean =>
  scheduleRuns({ ...drill, calls: [call] }, normal).applies;

function explainUnknownPlaces(drill: Drill, normal: ObservedRun): string | undefined {
  const hasRun = (place: string): boolean =>
    scheduleRuns({ ...drill, places: [place] }, normal).applies;
  const unknown = drill.places?.find((place) => !hasRun(place));
  if (unknown === undefined) return undefined;
  return (
    `None of the failures applies at "${printable(unknown)}" in this run. ` +
    "The rows of keyspan drill --exhaustive --all name the command's places."
  );
}

/** @param missed the values of `--call` that no failure hits */
function explainNothingApplies(
  missed: readonly string[],
  { calls, jceCalls, sparedCalls = {} }: ObservedRun,
): string {
  const names = Object.keys(calls).map((call) =>
    jceCalls.includes(call) ? nameForJava(call) : call,
  );
  const list = [...new Set(names)].filter(Boolean).join(', ');
  const place = missed.length === 0 ? '' : `${printable(missed.join(', '))} among `;
  const remark = Object.keys(sparedCalls).length > 0 ? ` ${SET_UP_LEFT_OUT}` : '';
  return `None of the failures applies to ${place}the command's calls: ${list}.${remark}`;
}

/** The rows of KMS must not let a drill pass that was meant for PKCS #11. */
function explainUnseenProgram(drill: Drill, { record }: ObservedRun): string | undefined {
  if (!record) return undefined;
  const { plan, installation } = drill.runner;
  const hasChosenRows = Boolean(drill.only ?? drill.calls);
  const expectsCalls = !hasChosenRows && isForPkcs11(plan, record);
  const missing = explainMissingEvidence(record, {
    expectsCalls,
    expectErrors: drill.expectErrors,
  });
  if (!missing) return undefined;

  const lacksCalls = expectsCalls && !findEvidence(record).hasCalls;
  if (lacksCalls && installation) {
    return `${missing} The drill stops. Either:\n${ONLY_AWS}\n${listCausesOfSilence(installation)}`;
  }
  return [missing, ...formatFailures(record.requests), 'The drill stops.'].join('\n');
}
