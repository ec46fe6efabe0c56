// The rules of the check that are about the requests of HSM users.
import { isEnforced, type Enforcer } from '../../../auth/enforcement.js';
import { toClusterView } from '../../clusters.js';
import { describeHsm } from '../../records/api-description.js';
import { KeyspanError } from '../../../core/errors.js';
import { isTestName } from '../../../core/ids.js';
import { AWS_RULES, type AwsBreach } from '../../../protocol/rules/aws-rules.js';
import { CLI_EXTENSIONS } from '../../../protocol/rules/cli-extensions.js';
import { isKeyCreation, type HsmSessionAction } from '../../../protocol/hsm/session.js';
import type { HsmSessionHandlers, UserContext } from './user-context.js';

export interface RuleSettings extends Enforcer {
  readonly timeScale: number;
  /** see `SimulatedTime` */
  readonly steady: () => number;
}

/** The fields of all actions that the rules look at. */
interface Fields {
  readonly session?: string;
  readonly destination?: string;
  readonly username?: string;
  readonly quorum?: { readonly manage: number; readonly use: number };
}

/** What a joining HSM gets from a backup, and never afterwards. */
const CHANGES: Partial<Record<HsmSessionAction, string>> = {
  UserCreate: 'user create',
  UserDelete: 'user delete',
  UserChangePassword: 'user change-password',
  UserChangeMfa: 'user change-mfa',
  UserChangeQuorum: 'user change-quorum',
  UserReplicate: 'user replicate',
  QuorumSetValue: 'set-quorum-value',
  MtlsRegisterTrustAnchor: 'register-trust-anchor',
  MtlsDeregisterTrustAnchor: 'deregister-trust-anchor',
  MtlsSetEnforcement: 'set-enforcement',
};

function findRefusal(action: HsmSessionAction, params: Fields): AwsBreach | undefined {
  if (action === 'MtlsGetEnforcement' && params.session === undefined)
    return { rule: 'enforcement-login', subject: 'get-enforcement without a login' };
  // only the command line gives a flag as text
  const hasToken = (key: unknown): boolean =>
    typeof (key as { attributes?: Record<string, unknown> })?.attributes?.['token'] === 'string';
  if (Object.values(params).some(hasToken))
    return { rule: 'token-attribute', subject: 'the attribute token for a new key' };
  // the HSM refuses a single 0 itself, with AWS's message
  if (params.quorum?.manage === 0 && params.quorum.use === 0)
    return { rule: 'zero-key-quorum', subject: 'a quorum value of 0 for a new key' };
  return undefined;
}

function refuse({ rule }: AwsBreach): KeyspanError {
  const { reason, advice } = AWS_RULES[rule];
  return new KeyspanError('KeyspanRefused', `${reason} [${rule}]. ${advice}`);
}

/** The action with which `cloudhsm-cli` reports what only its command line shows. */
export function cliActions({
  sessions,
  events,
}: UserContext): HsmSessionHandlers<'CliExtensionUsed'> {
  return {
    CliExtensionUsed: ({ session, extension }, { requestId }) => {
      const breach: AwsBreach = { rule: 'cli-option', ...CLI_EXTENSIONS[extension] };
      const caller = sessions.use(session).session.username;
      events.breachEvent({ breach, action: 'cloudhsm-cli', caller, requestId });
      return Promise.resolve({});
    },
  };
}

/** Returns the handlers, with the rules applied to each request that they concern. */
export function applyClientRules(
  handlers: HsmSessionHandlers,
  { sessions, findCluster, events }: UserContext,
  settings: RuleSettings,
): HsmSessionHandlers {
  const { timeScale, steady } = settings;
  const findCollision = (action: HsmSessionAction, params: Fields): AwsBreach | undefined => {
    const { session = '', destination = session, username = '' } = params;
    if (!CHANGES[action] || isTestName(username)) return undefined;
    const { record, members } = toClusterView(findCluster(sessions.use(destination).cluster.id));
    if (members.every((one) => describeHsm(record, one, steady()).State !== 'CREATE_IN_PROGRESS'))
      return undefined;
    // without a time scale, steps can collide that AWS's delays would keep apart
    const outcome = timeScale > 0 ? 'different' : 'uncertain';
    return {
      rule: 'change-during-join',
      subject: `${CHANGES[action]} while an HSM joins`,
      outcome,
    };
  };
  type Handler = (params: Fields, ...rest: [{ requestId: string }]) => Promise<unknown>;
  const wrap =
    (action: HsmSessionAction, handler: Handler): Handler =>
    async (params, ...rest) => {
      const [{ requestId }] = rest;
      const refusal = findRefusal(action, params);
      const breach = refusal ?? findCollision(action, params);
      const caller = breach && sessions.getUser(params.session ?? '');
      const event = breach && { breach, action, caller: caller ?? 'anyone', requestId };
      if (event && isEnforced(settings, event.breach.rule)) {
        events.breachEvent({ ...event, wasEnforced: true });
        throw refuse(event.breach);
      }
      const result = await handler(params, ...rest);
      if (event) events.breachEvent(event);
      return result;
    };
  const judged = (Object.keys(handlers) as HsmSessionAction[])
    .filter((one) => one in CHANGES || isKeyCreation(one) || one === 'MtlsGetEnforcement')
    .map((one) => [one, wrap(one, handlers[one] as unknown as Handler)] as const);
  return { ...handlers, ...Object.fromEntries(judged) };
}
