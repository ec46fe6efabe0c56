import type { HsmUser } from '../../../protocol/hsm/frames.js';
import type { UserStrategy } from '../../../protocol/hsm/session-results.js';
import type { Answers, ReportedUser } from '../../../protocol/console/user-views.js';
import { HsmName } from '../components/hsm-name.js';
import { Mark } from '../components/status.js';

/** CloudHSM's CLI calls the appliance user `internal(APPLIANCE_USER)`. */
export const describeRole = (role: string): string =>
  role.startsWith('internal') ? 'appliance-user' : role;

export const isDisputed = (user: ReportedUser): boolean =>
  user.copies.length > 1 || Boolean(user['missed-by']?.length);

export function describeLock({ locked }: ReportedUser) {
  if (locked === 'inconsistent') return 'Partly locked';
  return locked === 'true' ? 'Locked' : 'Unlocked';
}

const LOCK_TONES = { 'Partly locked': 'warn', Locked: 'bad', Unlocked: 'ok' } as const;

export const LockState = ({ user }: { user: ReportedUser }) => (
  <Mark tone={LOCK_TONES[describeLock(user)]}>{describeLock(user)}</Mark>
);

/** Whether a user has registered a key, as a second factor or for approvals. */
export function describeKey([strategy]: readonly UserStrategy[]) {
  if (strategy?.status === 'inconsistent') return 'Inconsistent';
  return strategy?.status === 'enabled' ? 'Registered' : 'None';
}

export function KeyState({ strategies }: { strategies: readonly UserStrategy[] }) {
  const text = describeKey(strategies);
  if (text === 'None') return <span class="muted">{text}</span>;
  return <Mark tone={text === 'Registered' ? 'yes' : 'warn'}>{text}</Mark>;
}

/** What each group of HSMs answered. */
export const HsmAnswers = <T,>(props: { answers: Answers<T>; describe: (value: T) => string }) => (
  <ul class="answers">
    {props.answers.map(({ hsms, value }) => (
      <li key={hsms[0]}>
        <span>{props.describe(value)}</span>
        <span class="row muted">
          {hsms.map((id) => (
            <HsmName key={id} id={id} />
          ))}
        </span>
      </li>
    ))}
  </ul>
);

/** The user as each HSM has it. */
export function Copies({ user: { copies, 'missed-by': missed = [] } }: { user: ReportedUser }) {
  const current = copies
    .map(({ hsms, value }) => ({
      hsms: hsms.filter((id) => value === null || !missed.includes(id)),
      value: describeCopy(value),
    }))
    .filter(({ hsms }) => hsms.length > 0);
  const outdated = missed.filter((id) => !current.some(({ hsms }) => hsms.includes(id)));
  const behind = outdated.length > 0 ? [{ hsms: outdated, value: MISSED }] : [];
  return <HsmAnswers answers={[...current, ...behind]} describe={(text) => text} />;
}

const MISSED = 'Missed a change, and refuses the login';

function describeCopy(copy: HsmUser | null): string {
  if (!copy) return 'No such user';
  const { role, locked, mfa, quorum, keyHash } = copy;
  const uses = [mfa && 'second factor', quorum && 'quorum'].filter(Boolean).join(' and ');
  const key = keyHash ? `, with the ${uses} key ${keyHash.slice(0, 8)}` : '';
  return `${locked ? 'Locked' : 'Unlocked'} ${role}${key}`;
}
