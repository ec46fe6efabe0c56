import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { readAllPages } from '../../protocol/hsm/paging.js';
import type { ServedState } from '../keys/cluster-state.js';
import { OBJECT_PURPOSE, USER_PURPOSE } from '../keys/key-ledger.js';
import type { Member } from '../records/member.js';
import type { RecordChanges } from '../repair/record-changes.js';
import { waitForAnyHsm } from '../sessions/wait-for-hsm.js';

interface Options extends Pick<ServedState, 'ledger' | 'members' | 'missingCopies'> {
  readonly records: Pick<RecordChanges, 'listSpreading' | 'dropShare'>;
}

/** What one HSM knows about a name. */
interface Answer {
  readonly member: Member;
  readonly hasUser: boolean;
  readonly ids: readonly HsmKeyId[];
}

/** Leaves room for other changes of the same HSMs. */
const CONCURRENT_CHANGES = 16;

/**
 * Removes the name of a user who does not exist from every key that is shared with it
 * (src/cluster/DESIGN.md, "Keys and the removal of their users"). Call it while no user is being
 * changed. It does nothing if the user exists.
 * @param outdated the HSMs that have missed a change to that user
 * @throws KeyspanError KeyspanRefused if only HSMs out of service can tell; an HSM's error
 */
export async function dropStaleShares(
  options: Options,
  username: string,
  outdated: readonly HsmId[],
): Promise<void> {
  const { members, missingCopies, records } = options;
  await waitForAnyHsm(members, deadlineIn(LIMITS.request_timeout_ms));
  // both are read first, because an HSM may get a key or a record just after it has answered
  const spreading = records.listSpreading();
  const missing = missingCopies.missingKeys();
  const answers = await askHsms(members(), username);
  const current = answers.filter(({ member }) => !outdated.includes(member.id));
  if (current.length === 0 || current.some(({ hasUser }) => hasUser)) return;

  const unseen = listUnseen(answers, missing);
  const changed = unseen.filter((id) => options.ledger.get(id)?.record);
  const ids = new Set([...spreading, ...changed, ...answers.flatMap((answer) => answer.ids)]);
  const judges = current.map(({ member }) => member);
  const queue = new TaskQueue({
    concurrent: CONCURRENT_CHANGES,
    waiting: ids.size,
    refusal: 'HsmBusy',
  });
  await Promise.all(
    [...ids].map((id) => queue.run(() => records.dropShare(id, username, judges))),
  ).finally(() => queue.drain());
  requireNoneHidden(options, unseen, answers);
}

/** An HSM that does not answer counts as out of service. */
async function askHsms(members: readonly Member[], username: string): Promise<Answer[]> {
  const serving = members.filter(({ channel }) => channel);
  const outcomes = await Promise.allSettled(serving.map((member) => askHsm(member, username)));
  const answers = outcomes.flatMap((outcome) =>
    outcome.status === 'fulfilled' ? outcome.value : [],
  );
  const [first] = outcomes;
  if (answers.length === 0 && first?.status === 'rejected') throw first.reason;
  return answers;
}

async function askHsm(member: Member, username: string): Promise<Answer> {
  let hasUser = false;
  const ids = await readAllPages(async (after = '') => {
    const fields = { username, after, limit: LIMITS.hsm_inventory_page_max };
    const page = await member.ask('shares-find', fields, deadlineIn(LIMITS.request_timeout_ms));
    hasUser = page.hasUser;
    return { ...page, last: page.items.at(-1) };
  });
  return { member, hasUser, ids };
}

/** The keys of which no HSM that has answered has the newest record. */
function listUnseen(
  answers: readonly Answer[],
  missing: ReadonlyMap<HsmId, readonly HsmKeyId[]>,
): HsmKeyId[] {
  const [first = [], ...others] = answers.map(({ member }) => new Set(missing.get(member.id)));
  return [...first].filter((id) => others.every((lacked) => lacked.has(id)));
}

/** The ledger lacks a key's first record, so only the HSMs that hold it know its shares. */
function requireNoneHidden(
  { ledger, members, missingCopies }: Options,
  unseen: readonly HsmKeyId[],
  answers: readonly Answer[],
): void {
  const hidden = unseen.filter((id) => {
    const { purpose, record } = ledger.get(id) ?? {};
    return record === null && (purpose === USER_PURPOSE || purpose === OBJECT_PURPOSE);
  });
  const holder = members()
    .filter((member) => !answers.some((answer) => answer.member === member))
    .find((member) => hidden.some((id) => !missingCopies.hsmsWithout(id)?.has(member.id)));
  if (!holder) return;
  const message =
    `Some keys are only on HSMs that are out of service, such as ${holder.id}, and may be shared ` +
    'with a deleted user of that name. Bring those HSMs back first.';
  throw new KeyspanError('KeyspanRefused', message);
}
