// Each step of a recovery, in the words that every command and page shows.
import { findRevival, type AdviceStep } from '../advice.js';
import { formatOptions, inlineSh, sh } from '../text/shell-words.js';
import { describeLostProgram } from './hsm-advice.js';
import type {
  ClosedSource,
  HsmEvidence,
  PlanForAbsent,
  RecoveryPlan,
  TokenFinding,
} from './recovery-rule.js';

/** What to do when every token is gone and the store is shared, which rules out `up --recover`. */
export const RECOVERY_WITH_ETCD =
  'If this is the only machine, run `keyspan store move --to sqlite`, and then ' +
  '`keyspan up --recover`. Otherwise, put back a copy of the folder hsms on one machine, ' +
  'however old, start it, and run `keyspan cluster recover-lost`.';

const ADOPTION_CHOICE =
  'If you have the current one, stop Keyspan and put it back, which keeps every key. If you ' +
  'accept this one instead, keys that are newer than it cannot be used, those deleted since may ' +
  'return, and deletions that you have canceled since will go ahead.';

/** For the status, and for every change that an old store rules out. */
export const OLD_STORE_ADVICE = [
  'The store is an old copy.',
  ADOPTION_CHOICE,
  'To accept it, run: keyspan store adopt',
].join(' ');

/** The adoption has left its mark on the tokens, so the newer store needs to be adopted too. */
export const KEEP_UNKNOWN_KEYS =
  'To use them again, stop Keyspan, put the newer store back, start Keyspan and run ' +
  '`keyspan store adopt`. Keys that you have created since the adoption then become unknown.';

export interface AdviceContext {
  /** the option `--cluster` of the commands */
  readonly cluster: string | undefined;
  /** true if the start has failed, which rules out the commands that need a daemon */
  readonly isDown?: boolean | undefined;
}

const advise = (text: string, ...commands: string[]): AdviceStep => ({ text, commands });

export function adviseOnPlan(plan: RecoveryPlan, context: AdviceContext): AdviceStep {
  const option = formatOptions({ cluster: context.cluster });
  const recoverLost = sh`keyspan cluster recover-lost` + option;
  const listHsms = sh`keyspan hsm list` + option;
  switch (plan.step) {
    case 'none':
      return advise('Nothing needs to be recovered.');
    case 'add-hsm':
      return advise('Add an HSM.', sh`keyspan hsm add` + option);
    case 'restart-daemon':
      return advise(describeLostProgram(plan.hsms), sh`keyspan restart`);
    case 'start-hsms':
    case 'wait': {
      const revivals = new Set(plan.hsms.map((hsm) => findRevival(hsm)?.command ?? listHsms));
      const commands = context.isDown ? [sh`keyspan up --recover`] : revivals;
      return advise(describeAbsent(plan, recoverLost), ...commands);
    }
    case 'fix-hsms':
      return advise(`${describeAbsent(plan, recoverLost)} ${adviseOnFailing(plan.hsms)}`, listHsms);
    case 'examine-tokens':
      return advise(EXAMINE_TOKENS, sh`keyspan up --recover`);
    case 'leave-etcd':
      return advise(`If every token is gone, stop Keyspan. ${RECOVERY_WITH_ETCD}`);
    case 'fix-machine':
      return advise(`An HSM does not start on a new token either: ${plan.reason}. ${FIX_MACHINE}`);
    case 'fix-access':
      return advise([...plan.tokens.map(describeUndamaged), FIX_ACCESS].join(' '));
    case 'adopt-store':
      return adviseAdoption(plan.reason, context);
    case 'open-sources':
      return advise([...plan.closed.map(describeClosed), OPEN_SOURCES].join(' '));
    case 'supply-backup':
      return advise(describeMissingBackup(plan.unreadable), RECOVER_FROM_FILE);
    case 'replace-hsms': {
      const origin = 'backup' in plan.origin ? plan.origin.backup : plan.origin.folder;
      const text = `Every token is missing or damaged. New HSMs can be restored from ${origin}.`;
      return advise(text, sh`keyspan up --recover`);
    }
    case 'confirm-loss':
      return advise(CONFIRM_LOSS, sh`keyspan cluster check --repair` + option);
    case 'search':
      return advise('A backup may have it.', recoverLost);
    case 'copy-keys': {
      const subject = plan.hasAll ? 'It' : 'Some of it';
      return advise(`${subject} is in ${plan.sources.join(' and ')}.`, recoverLost);
    }
    case 'put-backups-back':
      return advise(`${describeUnreadable(plan.unreadable)} ${PUT_BACKUPS_BACK}`, recoverLost);
    case 'revert':
      return advise(REVERT, sh`keyspan cluster recover-lost --earlier-versions` + option);
    case 'give-up':
      return advise(GIVE_UP);
  }
}

/** The advice as sentences, for the message of an error. */
export function summarizePlan(plan: RecoveryPlan, context: AdviceContext): string {
  const { text, commands } = adviseOnPlan(plan, context);
  if (commands.length === 0) return text;
  return `${text} Next, run ${commands.map((command) => `\`${command}\``).join(', then ')}.`;
}

const EXAMINE_TOKENS =
  'No HSM starts. Have the tokens examined. If all are missing or damaged, new HSMs are restored ' +
  'from a backup.';
const FIX_MACHINE =
  'So the fault is not in the tokens. Check KEYSPAN_HSM_MODULE, and the permissions and free ' +
  'space of the folder hsms, and then start Keyspan again. `keyspan doctor` may find the cause.';
const FIX_ACCESS =
  'Remove the cause of the failure, and then start Keyspan again. `keyspan logs` has the details.';
const OPEN_SOURCES = 'Remove the cause, such as a wrong owner, and then look again.';
const CONFIRM_LOSS = 'The loss is newer than the last repair, so have the tokens examined first.';
const PUT_BACKUPS_BACK =
  'Put intact copies of their files back, or import exported ones. If you have none, it is lost ' +
  'for good.';
const REVERT =
  'An earlier version has the label, PINs or attributes that it had at the time of its backup.';
const GIVE_UP = 'Only an earlier copy of the installation or an exported backup can bring it back.';
const RECOVER_FROM_FILE = sh`keyspan up --recover --backup-file FILE`;

export const describeUnreadable = (backups: readonly string[]): string =>
  `These backups cannot be read, and may have it: ${backups.join(', ')}.`;

function describeAbsent({ hsms, alternative }: PlanForAbsent, recoverLost: string): string {
  const states = hsms.map(({ id, state }) => `${id} is ${state}`);
  const absent = `An HSM that is down may have it: ${states.join(', ')}.`;
  if (!alternative) return absent;
  if (alternative.step === 'search') {
    return `A backup may have it, so first run \`${recoverLost}\`. ${absent}`;
  }
  const subject = alternative.hasAll ? 'It' : 'Some of it';
  const sources = alternative.sources.join(' and ');
  return `${absent} ${subject} is also in ${sources}, and \`${recoverLost}\` brings it back.`;
}

function adviseOnFailing(hsms: readonly HsmEvidence[]): string {
  const wipes = hsms.map(({ id }) => inlineSh`keyspan hsm wipe ${id}`).join(' and ');
  return (
    `See why, and remove the cause. If a token is gone for good, give it up with ${wipes}. ` +
    'That destroys its files, with any key that only they hold.'
  );
}

const describeUndamaged = (token: TokenFinding): string =>
  token.kind === 'unknown'
    ? `The token of ${token.hsm} may be intact, but cannot be examined: ${token.reason}.`
    : `The token of ${token.hsm} is intact, because an HSM starts on a copy of it.`;

const describeClosed = ({ path, reason }: ClosedSource): string =>
  `${path} may have the keys, but cannot be searched: ${reason}.`;

function describeMissingBackup(unreadable: readonly string[]): string {
  const why =
    unreadable.length > 0
      ? `its backups cannot be read: ${unreadable.join(', ')}`
      : 'it has no backup';
  return (
    `Every token of the cluster is missing or damaged, and ${why}. ` +
    'Restore a copy of the home, or else find an exported backup.'
  );
}

/** An old store lists keys as live that were deleted since, and those must not return unasked. */
function adviseAdoption(reason: string, { cluster, isDown }: AdviceContext): AdviceStep {
  const text = `The store may be an old copy, because ${reason}. ${ADOPTION_CHOICE}`;
  if (!isDown) return advise(text, sh`keyspan store adopt` + formatOptions({ cluster }));
  const why = '`keyspan store adopt` needs a running daemon, so accept it with an option.';
  return advise(`${text} ${why}`, sh`keyspan up --recover --adopt-store`);
}
