// What `keyspan run` says about its command's PKCS #11 calls.
import { readVariable } from '../../core/processes/environment.js';
import type { Home } from '../../core/home-paths.js';
import { findCacheInUse } from '../../core/pkcs11-libraries/module-profile.js';
import { line } from '../../core/text/printable-text.js';
import { referToTroubleshooting } from '../../core/troubleshooting.js';
import type { OperatorResults } from '../../protocol/keyspan/operator.js';
import { findEvidence, hasUnusedToken } from '../analysis/evidence.js';
import { explainDirectory } from '../../protocol/p11/watch.js';
import { callOperator } from '../../installation/operator-client.js';
import { CAN_WATCH } from '../../native-files/watch-support.js';
import { formatRefusedCalls } from '../../terminal/refused-calls.js';
import { examineTokenDirectory } from '../../installation/softhsm/examine-directory.js';
import { note } from '../../terminal/output.js';
import { UNANSWERED } from '../analysis/record-text.js';
import { adviseOnLink, listClientCauses } from './client-advice.js';
import type { AttachedRun } from './runner.js';

interface Installation {
  readonly home: Home;
  readonly isRedirecting: boolean;
  /** the library of `--module` */
  readonly library?: string | undefined;
  /** the folder of AWS's client, with `--cloudhsm` */
  readonly clientPrefix?: string | undefined;
}

interface AdviceOptions {
  readonly isCheck: boolean;
  readonly expectsCalls: boolean;
  /** whether AWS's client is the only library that the user has asked for */
  readonly isOnlyForClient: boolean;
}

const CACHED = `  - its runner took the results from a cache. Add --rerun-tasks for Gradle,
    --nocache_test_results for Bazel, or --skip-nx-cache for Nx.`;
const ONLY_CLI = '  - it runs only cloudhsm-cli, which is not enough for a verdict to pass.';
const NOT_REACHED = 'No PKCS #11 call reached Keyspan.';
const FAILED_EARLY = 'The command failed before any PKCS #11 call reached Keyspan.';
const FAILED_FIRST = 'The command failed before any PKCS #11 call or AWS request reached Keyspan.';
const OWN_REASON = 'It may have failed for a reason of its own, or sent its calls elsewhere.';
const ONLY_TOOLS = 'Only set-up tools made PKCS #11 calls.';
const ONLY_TOOLS_USED_SOFTHSM = "Only set-up tools used SoftHSM2's tokens.";
const NEEDS_NO_TOKEN = '  - it does not need SoftHSM2. Add --no-softhsm.';
const SKIPPED = 'The command may have skipped its tests, or';
const WATCH_IT = 'If that is SoftHSM2, add --softhsm. For any other library, add --module PATH.';
const NOT_LOADED = `  - it loads another module than $KEYSPAN_PKCS11_MODULE.
    ${CAN_WATCH ? WATCH_IT : 'Watching another library needs Linux.'}
  - it lost KEYSPAN_PKCS11_SOCKET, as under tox, sudo and docker exec.`;
const ELSEWHERE = `If the command sent any, they went elsewhere:
its client may have an endpoint of its own, or be too old to read AWS_ENDPOINT_URL.`;
const NO_REQUESTS = `No AWS request reached Keyspan. ${ELSEWHERE}`;
const ONLY_SET_UP = `No AWS request reached Keyspan, except from its set-up commands. ${ELSEWHERE}`;
const OWN_CONFIGURATION =
  'It may have its own reason. If it sets SOFTHSM2_CONF, check that file and its token directory.';
const NEEDS_COPY =
  "If it looks for SoftHSM2, which is not installed, give it Keyspan's $KEYSPAN_SOFTHSM_LIBRARY.";
const EXPECTED_BY_VARIABLE =
  'A check expects PKCS #11 calls while SOFTHSM2_CONF is set. If there are none, unset it.';
const NOT_ANSWERING =
  'Warning: Keyspan no longer answers. If it has stopped, later programs were not watched.';

/** Lists why a command that succeeded may have made no call. */
export const listCausesOfSilence = ({
  isRedirecting,
  library,
  clientPrefix,
}: Installation): string =>
  [
    CACHED,
    ...listClientCauses(clientPrefix),
    isRedirecting ? listWaysPastKeyspan(library) : NOT_LOADED,
    ONLY_CLI,
    referToTroubleshooting('No call arrives'),
  ].join('\n');

const LOST_AUDITOR = '  - it lost LD_AUDIT, as under tox, sudo, docker exec, musl and ssh-agent.';
const OTHER_USER =
  "  - it runs as another user, who lost the KEYSPAN_ variables or cannot read Keyspan's files.";

function listWaysPastKeyspan(library?: string): string {
  if (library !== undefined) {
    return [line`  - it loads a file other than ${library}.`, LOST_AUDITOR, OTHER_USER].join('\n');
  }
  const isCopy = findCacheInUse() !== undefined;
  const first = isCopy ? 'install SoftHSM2 and a C compiler, and ' : '';
  const missing = `  - it first looks for SoftHSM2's file, and SoftHSM2 is not installed here.
    Give it the path of Keyspan's copy, $KEYSPAN_SOFTHSM_LIBRARY.\n`;
  return `${isCopy ? missing : ''}${LOST_AUDITOR}
    For these, ${first}run: keyspan softhsm install
  - it loads another library, or its own build or copy of SoftHSM2. Name that file with --module.
${OTHER_USER}`;
}

/** The one cause of an early failure that this machine shows, if any. */
function findLikelyCause(installation: Installation, isOnlyForClient: boolean): string | undefined {
  const { isRedirecting, library, clientPrefix } = installation;
  const link = clientPrefix === undefined ? undefined : adviseOnLink(clientPrefix);
  if (isOnlyForClient || !isRedirecting || library !== undefined) return link;
  if (findCacheInUse() !== undefined) return NEEDS_COPY;
  // `softhsm2-util` reads the configuration itself, and fails before it loads the library
  const usual = explainDirectory(examineTokenDirectory());
  if (usual !== undefined)
    return line`To use SoftHSM2, it must set SOFTHSM2_CONF, because ${usual}.`;
  return link ?? OWN_CONFIGURATION;
}

const explainUnusedToken = (installation: Installation): string =>
  [
    `${ONLY_TOOLS_USED_SOFTHSM} ${SKIPPED}:`,
    ...(installation.isRedirecting ? [NEEDS_NO_TOKEN] : []),
    listCausesOfSilence(installation),
  ].join('\n');

/** Prints the last refusals if the command failed, and a warning if expected calls never came. */
export async function adviseOnCalls(
  installation: Installation,
  { ended, record }: AttachedRun,
  options: AdviceOptions,
): Promise<void> {
  const { home, isRedirecting, library } = installation;
  const expectsCalls = isRedirecting || options.isCheck;
  if (ended.code === 0 && !expectsCalls) return;
  // the command may have stopped the daemon
  const seen = await callOperator(home, 'Pkcs11Refusals').catch(() => undefined);
  const refusals = seen && ended.code !== 0 && formatRefusedCalls(seen.calls);
  if (refusals) note(refusals);
  const hasFailed = isRedirecting && ended.code !== 0;
  const problems = hasFailed ? findDirectoryProblems(seen, library) : [];
  for (const problem of problems) note(line`SoftHSM2 may have failed because ${problem}.`);
  const isInterrupted = ended.signal === 'SIGINT' || ended.signal === 'SIGTERM';
  const { hasCalls, hasRequests } = record ? findEvidence(record) : { hasCalls: true };
  const total = record?.callCount ?? seen?.total;
  const isOnlySetUp = !hasCalls && !!total && ended.code === 0 && !record?.selection;
  const usesOnlyAws = !options.expectsCalls && hasRequests;
  const missesCalls = expectsCalls && (total === 0 || isOnlySetUp) && !usesOnlyAws;
  const missesClient = options.isOnlyForClient && ended.code !== 0 && total === 0 && !usesOnlyAws;
  if (record && hasUnusedToken(record) && ended.code === 0) {
    note(explainUnusedToken(installation));
  } else if ((missesClient || missesCalls) && problems.length === 0 && !isInterrupted) {
    if (ended.code === 0) {
      if (!options.expectsCalls) note(record?.requests.setUpRequests ? ONLY_SET_UP : NO_REQUESTS);
      const hasConfiguration = readVariable('SOFTHSM2_CONF') !== undefined;
      if (options.isCheck && hasRequests && hasConfiguration) note(EXPECTED_BY_VARIABLE);
      const opening = isOnlySetUp ? ONLY_TOOLS : NOT_REACHED;
      note(`${opening} ${SKIPPED}:\n${listCausesOfSilence(installation)}`);
    } else {
      const opening = hasRequests === false ? FAILED_FIRST : FAILED_EARLY;
      const cause = findLikelyCause(installation, options.isOnlyForClient) ?? OWN_REASON;
      note([opening, cause, referToTroubleshooting('No call arrives')].join('\n'));
    }
  }
  if (seen?.unanswered) note(`Warning: ${UNANSWERED}.`);
  if (isRedirecting && !seen && !options.isCheck) note(NOT_ANSWERING);
}

/** A script may name its own configuration, so the default one is never blamed here. */
function findDirectoryProblems(
  seen: OperatorResults['Pkcs11Refusals'] | undefined,
  library: string | undefined,
): string[] {
  const isSuspected = !library && readVariable('SOFTHSM2_CONF') !== undefined;
  const own = isSuspected ? explainDirectory(examineTokenDirectory()) : undefined;
  const problems = new Set([...(seen?.directories ?? []), ...(own === undefined ? [] : [own])]);
  return [...problems].filter((one) => !seen?.calls.some(({ reason }) => reason === one));
}
