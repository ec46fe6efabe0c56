// Steps that run `cloudhsm-cli` as an HSM user, with approvals if the command needs them.
import { CLI_PROMPT } from '../../../protocol/review-terms.js';
import type { Plan, PlannedUser, StepOptions } from './plan.js';
import { toIdentifier, variable } from './shell.js';
import { sh } from '../../../core/text/shell-words.js';

export type Login = Pick<PlannedUser, 'name' | 'role' | 'hasMfa'>;

export interface Change extends StepOptions {
  readonly text: string;
  /** the words after `cloudhsm-cli` */
  readonly command: string;
}

interface Approval {
  /** the options of `quorum token-sign generate` that say what is to be approved */
  readonly subject: string;
  readonly approvers: readonly Login[];
}

export const listNames = (users: readonly Login[]): string =>
  new Intl.ListFormat('en-GB').format(users.map(({ name }) => name));

const nameKeyFile = ({ name }: Login, suffix = 'key'): string => `${toIdentifier(name)}.${suffix}`;

const atPrompt = (plan: Plan, command: string): string =>
  CLI_PROMPT + command + sh` --cluster-id ${plan.clusterId}`;

/** A token is valid only within one login, so its commands need an interactive session. */
function inSession(plan: Plan, user: Login, lines: readonly string[]): string[] {
  return ['cloudhsm-cli interactive', ...logIn(plan, user), ...lines, `${CLI_PROMPT}quit`];
}

function logIn(plan: Plan, user: Login): string[] {
  const login = atPrompt(plan, sh`login --username ${user.name} --role ${user.role}`);
  if (!user.hasMfa) return [login];
  // the login asks for the name of the signed file
  return [
    `${login} mfa-token-sign --token mfa.json`,
    sh`keyspan user sign-token mfa.json --key ${nameKeyFile(user)}`,
    `${CLI_PROMPT}mfa.json`,
  ];
}

/** The shell variable with a user's password. docs/compare-clusters.sh reads the same ones. */
export const namePassword = (name: string): string =>
  `PASSWORD_OF_${toIdentifier(name).toUpperCase()}`;

/** The variables with which a single command logs in. That works only without a second factor. */
const formatLogin = ({ name, role }: Login): string =>
  sh`CLOUDHSM_ROLE=${role} CLOUDHSM_PIN=${name}:${variable(namePassword(name))}`;

export function runAs(plan: Plan, user: Login, { text, command, ...options }: Change): void {
  plan.changeHsms();
  if (user.hasMfa) return plan.add(text, inSession(plan, user, [atPrompt(plan, command)]), options);
  plan.add(text, [`${formatLogin(user)} ${plan.cli(command)}`], options);
}

export function runApproved(
  plan: Plan,
  user: Login,
  { text, command, ...options }: Change,
  { subject, approvers }: Approval,
): void {
  plan.changeHsms();
  const sign = (approver: Login): string =>
    sh`keyspan user sign-token approval.json --key ${nameKeyFile(approver)}
      --username ${approver.name} --role ${approver.role}`;
  const lines = [
    atPrompt(plan, `quorum token-sign generate ${subject} --token approval.json`),
    ...approvers.map(sign),
    atPrompt(plan, `${command} --approval approval.json`),
  ];
  const names = listNames(approvers);
  const signing = `Stay logged in while ${names} sign the token, within ten minutes.`;
  plan.add(`${text} ${signing}`, inSession(plan, user, lines), options);
}

/** Registering needs no approval. */
export function registerApprovalKey(plan: Plan, user: PlannedUser): void {
  plan.changeHsms();
  const privateKey = nameKeyFile(user);
  const publicKey = nameKeyFile(user, 'pub');
  const generate = sh`[ -e ${privateKey} ] || openssl genrsa -out ${privateKey} 2048`;
  const lines = [
    atPrompt(plan, 'quorum token-sign generate --service registration --token registration.json'),
    sh`keyspan user sign-token registration.json --key ${privateKey}`,
    atPrompt(
      plan,
      sh`user change-quorum token-sign register --public-key ${publicKey}
      --signed-token registration.json`,
    ),
  ];
  const care = user.hasMfa
    ? 'It must be the key of their second factor.'
    : 'The approver runs these commands on their own machine, and keeps the private key safe ' +
      'there.';
  plan.add(`Have ${user.name} register an approval key. ${care}`, [
    ...(user.hasMfa ? [] : [generate]),
    sh`openssl rsa -in ${privateKey} -pubout -out ${publicKey}`,
    ...inSession(plan, user, lines),
  ]);
  user.hasApprovalKey = true;
}
