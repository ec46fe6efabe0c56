import { findRevival } from '../../core/advice.js';
import { line } from '../../core/text/printable-text.js';
import { formatOptions, sh } from '../../core/text/shell-words.js';
import {
  nameBackup,
  type ClusterCheck,
  type HsmCheck,
  type LostKey,
} from '../../protocol/keyspan/repair-actions.js';
import { nameKmsKey } from '../../protocol/keyspan/key-actions.js';
import { adviseOnPlan, KEEP_UNKNOWN_KEYS } from '../../core/recovery/recovery-advice.js';
import type { RecoveryPlan } from '../../core/recovery/recovery-rule.js';
import { formatRemedy } from '../kms/trouble-text.js';
import { addHome } from '../../terminal/advised-home.js';

export interface CheckOptions {
  readonly cluster?: string | undefined;
  /** whether the check has followed a repair */
  readonly repair?: boolean;
}

/** Names the lost keys of a check that is not clean, and says what to do about each finding. */
export function advise(
  check: ClusterCheck,
  { cluster, repair: isRepaired }: CheckOptions,
): string[] {
  const { lostKeys = [], hsms, plan } = check;
  const isOutage = plan?.step === 'examine-tokens' || plan?.step === 'leave-etcd';
  if (isOutage || plan?.step === 'restart-daemon') return formatPlan(plan, cluster);
  // while an HSM is down, no key is listed as lost
  const canProceed = plan?.step === 'copy-keys' || plan?.step === 'fix-hsms';
  const discardUnknown = addHome(
    sh`keyspan cluster discard-unknown --all` + formatOptions({ cluster }),
  );
  const repair = addHome(sh`keyspan cluster check --repair` + formatOptions({ cluster }));
  const lines = [
    ...lostKeys.map((key) => `lost: ${nameWithBackup(key)}`),
    ...(plan && (lostKeys.length > 0 || canProceed) ? adviseOnLost(lostKeys, cluster, plan) : []),
  ];
  if (hsms.some(({ unknown }) => unknown > 0)) {
    lines.push(
      'Unknown copies do no harm. If you have adopted an old store, they may be the only copies ' +
        'of the keys that are newer than it.',
      addHome(KEEP_UNKNOWN_KEYS),
      `To destroy the unknown copies for good instead: ${discardUnknown}`,
    );
  }
  if (lines.length > 0 && !needsRepair(check)) return lines;
  const revivals = hsms
    .filter(({ answered }) => !answered)
    .map((hsm) => adviseRevival(hsm, cluster));
  // no repair reaches an HSM that is down
  if (revivals.length > 0 && !hsms.some((hsm) => differs(hsm, check)))
    return [...lines, ...revivals];
  if (!isRepaired) return [...lines, ...revivals, `Repair is needed: ${repair}`];
  if (revivals.length > 0) return [...lines, ...revivals, `After that, repair again: ${repair}`];
  const restarts = hsms.flatMap(({ id, tokenDamage }) =>
    tokenDamage ? adviseRestart(id, cluster) : [],
  );
  return [...lines, ...(restarts.length > 0 ? restarts : [addHome(NOT_REPAIRED)])];
}

const NOT_REPAIRED = 'The repair could not settle everything. `keyspan logs` says why.';

/** For the last HSM in service, which no repair restarts. */
export function adviseRestart(hsm: string, cluster: string | undefined): string[] {
  return [
    line`Files of ${hsm} are damaged. A restart clears its memory, and shows what is lost:`,
    `  ${addHome(sh`keyspan hsm crash ${hsm}`)}`,
    `  ${addHome(sh`keyspan cluster recover-lost`)}${formatOptions({ cluster })}`,
  ];
}

function adviseRevival(hsm: HsmCheck, cluster: string | undefined): string {
  const command = findRevival(hsm)?.command;
  const problem = line`${hsm.id} is ${hsm.state}, and the repair needs it`;
  if (command) return `${problem}: ${addHome(command)}`;
  return `${problem}. See why: ${addHome(sh`keyspan hsm list`)}${formatOptions({ cluster })}`;
}

function formatPlan(plan: RecoveryPlan, cluster: string | undefined): string[] {
  const { text, commands } = adviseOnPlan(plan, { cluster });
  return formatRemedy({ advice: text, commands });
}

export function adviseOnLost(
  lost: readonly LostKey[],
  cluster: string | undefined,
  plan: RecoveryPlan,
): string[] {
  const { text, commands } = adviseOnPlan(plan, { cluster });
  if (plan.step === 'copy-keys') {
    const sources = lost.some(({ folder }) => folder) ? 'backups and old tokens' : 'backups';
    return [`Bring back what the ${sources} have: ${addHome(commands.join())}`];
  }
  if (plan.step === 'put-backups-back') {
    const damaged = plan.unreadable.join(', ');
    return [
      line`If you have intact copies of the unreadable backups, put them back first: ${damaged}`,
      ...adviseOnLost(lost, cluster, { step: plan.otherwise }),
    ];
  }
  if (plan.step === 'revert') {
    return [
      addHome(text),
      `Bring those back, and then repeat the later changes: ${addHome(commands.join())}`,
    ];
  }
  if (plan.step !== 'give-up') return formatPlan(plan, cluster);
  return [
    "No repair brings these back. If Keyspan's database is an old copy, restore the current one.",
    ...adviseGivingUp(lost, cluster),
    ...adviseOnVersions(lost, cluster),
  ];
}

function adviseOnVersions(lost: readonly LostKey[], cluster: string | undefined): string[] {
  const option = formatOptions({ cluster });
  const commands = lost
    .filter(({ isOldVersion }) => isOldVersion)
    .map(({ key }) => addHome(sh`keyspan cluster discard-lost --key-version ${key}` + option));
  const advice = 'To give up an old version alone, with all that it has encrypted:';
  return commands.length > 0 ? formatRemedy({ advice, commands }) : [];
}

export function nameWithBackup(key: LostKey): string {
  const name = nameLostKey(key);
  if (key.backup) return name + line`; ${nameBackup(key.backup)} has it`;
  if (key.folder) return name + line`; ${key.folder} has it`;
  return key.earlierIn ? name + line`; ${nameBackup(key.earlierIn)} has an earlier version` : name;
}

export function nameLostKey({ key, kind, token, kmsKeys = [], owner, label }: LostKey): string {
  if (owner !== undefined) return line`${key}, the key "${label ?? ''}" of ${owner}`;
  if (kmsKeys.length > 0) {
    return line`${key}, material of the KMS key ${kmsKeys.map(nameKmsKey).join(' and ')}`;
  }
  if (!token) return line`${key}` + (kind === 'key' ? '' : ', the material of a KMS key');
  const part = kind === 'token' ? 'the label and PINs' : 'an object';
  return line`${key}, ${part} of the token ${token.label}`;
}

export const nameWholeToken = ({ token, objects = 0 }: LostKey): string =>
  line`the token ${token?.label ?? ''} with all its objects (${objects})`;

/** Whether it is material that only KMS keys with a scheduled deletion use. */
const isPendingDeletion = ({ kmsKeys, pendingDeletion }: LostKey): boolean =>
  pendingDeletion !== undefined && pendingDeletion.length === kmsKeys?.length;

function adviseGivingUp(lost: readonly LostKey[], cluster: string | undefined): string[] {
  const has = (wanted: LostKey['kind']): boolean => lost.some(({ kind }) => kind === wanted);
  const tokens = lost.filter(({ kind }) => kind === 'token').map(nameWholeToken);
  const effects = [
    ...(has('key') || has('token-object') ? ['give up the lost keys and objects'] : []),
    ...(tokens.length > 0 ? [`delete ${tokens.join(' and ')}`] : []),
  ];
  const forKms = addHome('see what to do about each KMS key: keyspan key show KEY');
  const discard = addHome(sh`keyspan cluster discard-lost` + formatOptions({ cluster }));
  if (lost.every(isPendingDeletion)) {
    return [
      'Otherwise, wait until these KMS keys are deleted as scheduled.',
      `If they are in a key store, you can give up their material now: ${discard}`,
    ];
  }
  if (effects.length === 0) return [`Otherwise, ${forKms}`];
  return [
    `Otherwise, ${effects.join(', and ')}: ${discard}`,
    ...(has('kms-material') ? [`Then ${forKms}`] : []),
  ];
}

const differs = (hsm: HsmCheck, { lost, lostKeys }: ClusterCheck): boolean =>
  hsm.missing > (lostKeys ? lost : 0) ||
  hsm.damaged + hsm.superseded + hsm.ahead + hsm.conflicting + hsm.toDiscard > 0 ||
  hsm.tokenDamage !== undefined;

const needsRepair = (check: ClusterCheck): boolean =>
  check.underReplicated + check.destroyed > 0 || check.hsms.some((hsm) => differs(hsm, check));
