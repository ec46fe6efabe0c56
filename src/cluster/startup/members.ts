import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import type { Logger } from '../../core/system/log.js';
import type { Channel } from '../../hsm/supervision/channel.js';
import type { Launch } from '../../hsm/supervision/launch.js';
import type { Intent } from '../../hsm/supervision/lifecycle.js';
import type { HsmState } from '../../protocol/keyspan/admin.js';
import type { ClusterRecords } from '../records/cluster-records.js';
import { getFamily, type ClusterRecord, type HsmRecord } from '../records/cluster.js';
import { Member } from '../records/member.js';
import type { HsmHost } from './hsm-host.js';

export interface MembersOptions {
  readonly clusterRecords: ClusterRecords;
  readonly host: HsmHost;
  readonly log: Logger;
  readonly launch: (member: Member) => Promise<Launch>;
  /** brings an HSM into service */
  readonly prepare: (member: Member, channel: Channel) => Promise<void>;
  readonly changed: (member: Member, state: HsmState) => void;
  readonly left: (hsm: HsmId) => void;
}

/** A cluster's record and its HSMs, each with a supervisor, as last stored. */
export class Members implements AsyncDisposable {
  record: ClusterRecord;
  readonly #options: MembersOptions;
  #all: readonly Member[] = [];

  constructor(record: ClusterRecord, options: MembersOptions) {
    this.record = record;
    this.#options = options;
  }

  get all(): readonly Member[] {
    return this.#all;
  }

  /** @throws KeyspanError KeyspanUsage */
  find(id: string): Member {
    const member = this.#all.find((one) => one.id === id);
    if (!member) throw new KeyspanError('KeyspanUsage', `there is no HSM ${id}`);
    return member;
  }

  /** Adds an HSM without starting it. */
  add(hsm: HsmRecord): Member {
    const member = new Member(hsm, this.record.epoch);
    const { host, log, launch, prepare, changed } = this.#options;
    member.supervisor = host.supervise({
      id: member.id,
      member,
      cluster: this.record.id,
      family: getFamily(this.record),
      intent: hsm.intent,
      log,
      launch: () => launch(member),
      tokenCreated: (serial) => this.#storeSerial(member, serial),
      prepare: (channel) => prepare(member, channel),
      joined: () => member.record.joined,
      hasOther: () => this.#all.some((one) => one !== member && one.supervisor.isHealthy),
      changed: (state) => changed(member, state),
    });
    this.#all = [...this.#all, member];
    return member;
  }

  /** Starts the HSMs that should run, and kills any leftover processes of the others. */
  async start(): Promise<void> {
    const resting = this.#all.filter(({ supervisor }) => supervisor.intent !== 'run');
    for (const { supervisor } of this.#all) supervisor.start();
    await Promise.all(resting.map(({ id }) => this.#options.host.killLeftover(id)));
  }

  /** Applies a change of membership that has been stored. */
  apply({ record, join, leave }: { record: ClusterRecord; join?: HsmRecord; leave?: HsmId }): void {
    this.record = record;
    this.#all = this.#all.filter(({ id }) => id !== leave);
    for (const member of this.#all) member.epoch = record.epoch;
    if (leave) this.#options.left(leave);
    if (join) this.add(join).supervisor.start();
  }

  /** Takes over the records that the leader has stored. */
  follow(record: ClusterRecord, hsms: readonly HsmRecord[]): void {
    const left = this.#all.filter(({ id }) => !hsms.some((hsm) => hsm.id === id));
    for (const { id, supervisor } of left) {
      void supervisor[Symbol.asyncDispose]();
      this.apply({ record, leave: id });
    }
    this.apply({ record });
    for (const hsm of hsms) {
      const member = this.#all.find(({ id }) => id === hsm.id);
      if (member) member.follow(hsm);
      else this.apply({ record, join: hsm });
    }
  }

  async changeRecord(change: (record: ClusterRecord) => ClusterRecord): Promise<ClusterRecord> {
    return (this.record = await this.#options.clusterRecords.changeCluster(change));
  }

  /** The intent is stored first, so that it survives a daemon restart. */
  async setIntent(member: Member, intent: Intent): Promise<void> {
    await this.#changeHsm(member, { intent });
    member.supervisor.setIntent(intent);
  }

  async #storeSerial(member: Member, serial: string): Promise<void> {
    if (member.record.serial !== serial) await this.#changeHsm(member, { serial });
  }

  async #changeHsm(member: Member, change: Partial<HsmRecord>): Promise<void> {
    const { clusterRecords } = this.#options;
    member.record = await clusterRecords.changeHsm(member.id, (hsm) => ({ ...hsm, ...change }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map(({ supervisor }) => supervisor[Symbol.asyncDispose]()));
  }
}
