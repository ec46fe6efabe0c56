import { Member } from '../../../src/cluster/records/member.js';
import type { Channel } from '../../../src/cluster/supervision/channel.js';
import type { Supervisor } from '../../../src/cluster/supervision/supervisor.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { newBootId, newHsmId, type HsmId } from '../../../src/core/ids.js';

/**
 * A fake HSM that responds as the test configures it, and records the requests that it receives.
 */
export class FakeHsm {
  readonly member: Member;
  readonly asked: string[] = [];
  /** the fields of the requests in `asked` */
  readonly fields: object[] = [];
  wakeUps = 0;
  isHung = false;
  inflight = 0;
  active = true;
  /** the HSM is supposed to become active, and has not failed to start */
  isExpected = false;
  failure: ErrorCode | KeyspanError | undefined;
  loginFailure: ErrorCode | undefined;
  result: object = { data: new Uint8Array(1) };
  /** the HSM has closed the login */
  ended = false;
  boot = newBootId();
  readonly channel: Channel;
  /** the channel that the HSM currently uses */
  served: Channel;

  constructor() {
    const channel = {
      peer: this,
      request: ({ operation, fields }: { operation: string; fields: object }) => {
        this.fields.push(fields);
        return this.#answer(operation);
      },
      wakeUp: () => (this.wakeUps += 1),
    };
    Object.defineProperty(channel, 'inflight', { get: () => this.inflight });
    this.channel = channel as unknown as Channel;
    this.served = this.channel;
    const record = { id: newHsmId() } as Member['record'];
    this.member = new Member(record, 1);
    const supervisor = {};
    Object.defineProperty(supervisor, 'channel', {
      get: () => (this.active ? this.served : undefined),
    });
    Object.defineProperty(supervisor, 'isExpected', { get: () => this.isExpected });
    Object.defineProperty(supervisor, 'state', { get: () => (this.isHung ? 'HUNG' : 'ACTIVE') });
    this.member.supervisor = supervisor as Supervisor;
  }

  async #answer(operation: string): Promise<object> {
    this.asked.push(operation);
    const failure = operation === 'login' ? this.loginFailure : this.failure;
    if (failure) throw typeof failure === 'string' ? new KeyspanError(failure) : failure;
    if (operation === 'login') this.ended = false;
    else if (this.ended) throw new KeyspanError('HsmNotLoggedIn');
    return operation === 'login' ? { session: 7 } : this.result;
  }

  get id(): HsmId {
    return this.member.id;
  }

  get work(): number {
    return this.asked.filter((operation) => operation !== 'login').length;
  }
}
