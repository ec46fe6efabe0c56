// A cluster with a key store and one KMS key, which answers the commands of remedies as AWS would.
import type { RemedyStep, Review } from '../../../src/protocol/cloudhsm/review.js';
import { BACKUP, ID, NOW, review } from './saved-outputs.js';
import { changeOutputs, DAY, STORE } from './whole-outputs.js';

export interface History {
  /** the letters of the zones that have a subnet */
  readonly subnets: readonly string[];
  readonly hsms: readonly {
    readonly zone: string;
    readonly fate: 'active' | 'can start' | 'never returns';
    readonly hasKey: boolean;
  }[];
  /** the zones that never return, and what a new HSM does there */
  readonly outages: Readonly<Record<string, 'degrades' | 'is refused' | undefined>>;
  /** whether each backup since the key's creation has it, oldest first */
  readonly backups: readonly boolean[];
  /** only Keyspan says that a key's HSMs are down, and only it can start them */
  readonly place: 'Keyspan' | 'AWS';
  readonly locked: readonly string[];
  readonly quorum: number;
  /** whether the oldest backup is pending deletion. It may be gone at any moment */
  readonly isBackupDoomed?: boolean;
  /** how many HSMs the account has in another cluster */
  readonly otherHsms?: number;
}

interface Hsm {
  readonly id: string;
  readonly zone: string;
  readonly canStart: boolean;
  isActive: boolean;
  hasKey: boolean;
}

/** How a step ends: the next one follows, or the reader reviews again, or has been told to wait. */
type Outcome = 'done' | 'review' | 'wait';

const KEY_ARN = 'arn:aws:kms:r-1:1:key/orders';
const USERS = ['admin', 'carol', 'dave', 'app', 'kmsuser'];
const CREATED = NOW / 1_000 - DAY / 2;
const read = (option: string, command: string): string =>
  new RegExp(`--${option} (\\S+)`).exec(command)?.[1] ?? '';

export class SimulatedCluster {
  readonly hsms: Hsm[];
  readonly backups: boolean[];
  readonly locked: Set<string>;
  /** what has changed the cluster, or has been tried at a cost */
  readonly deeds: string[] = [];
  /** the steps that were wrong, and why */
  readonly mistakes: string[] = [];
  readonly #history: History;
  #storeState = 'CONNECTED';
  #isCompared = false;
  #hsm = '';
  #quota = 6;
  #otherHsms: number;
  #isBackupDoomed: boolean;

  constructor(history: History) {
    this.#history = history;
    this.hsms = history.hsms.map(({ zone, fate, hasKey }, at) => ({
      id: `hsm-${at}`,
      zone,
      hasKey,
      isActive: fate === 'active',
      canStart: fate === 'can start',
    }));
    this.backups = [...history.backups];
    this.locked = new Set(history.locked);
    this.#otherHsms = history.otherHsms ?? 0;
    this.#isBackupDoomed = history.isBackupDoomed ?? false;
  }

  get active(): Hsm[] {
    return this.hsms.filter(({ isActive }) => isActive);
  }

  get hasKey(): boolean {
    return this.active.some(({ hasKey }) => hasKey);
  }

  #tryKey(): object {
    const isKeyspan = this.#history.place === 'Keyspan';
    if (this.#storeState !== 'CONNECTED') return { Result: 'untried', Reason: 'Unavailable' };
    if (this.hasKey) return { Result: 'working' };
    if (isKeyspan && this.active.length < this.hsms.length) {
      return { Result: 'failed', Reason: 'holder-down' };
    }
    if (isKeyspan || this.#isCompared) return { Result: 'missing' };
    return { Result: 'failed', Reason: 'KMSInvalidStateException' };
  }

  review(): Promise<Review> {
    const { subnets, quorum } = this.#history;
    const Keys = [{ KeyArn: KEY_ARN, CreationDate: CREATED, ...this.#tryKey() }];
    const locks = USERS.map((name, at) => [
      `users.data.users.${at}.locked`,
      String(this.locked.has(name)),
    ]);
    const outputs = changeOutputs({
      'clusters.Clusters.0.SubnetMapping': Object.fromEntries(
        subnets.map((zone) => [`r-1${zone}`, `subnet-${zone}`]),
      ),
      'clusters.Clusters.0.Hsms': this.hsms.map(({ id, zone, isActive }) => ({
        HsmId: id,
        AvailabilityZone: `r-1${zone}`,
        State: isActive ? 'ACTIVE' : 'DEGRADED',
      })),
      'backups.Backups': this.backups.map((_, at) => ({
        ...BACKUP,
        BackupId: `backup-${at}`,
        BackupState: at === 0 && this.#isBackupDoomed ? 'PENDING_DELETION' : 'READY',
        CreateTimestamp: CREATED + 60 * (at + 1),
      })),
      'copies.Backups': [],
      region: {
        RegionClusters: [
          { ClusterId: 'cluster-other', State: 'ACTIVE', HsmCount: this.#otherHsms },
        ],
      },
      'stores.CustomKeyStores.0.ConnectionState': this.#storeState,
      'values.data': { user: quorum, quorum, cluster: quorum },
      trials: { KeyStoreTrials: [{ CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys }] },
      ...Object.fromEntries(locks),
    });
    const accepted = new Set(['no-quorum', 'no-remote-backup']);
    return review(outputs, { production: false, accepted });
  }

  /** @param earlier the text of the step before it */
  follow({ text, commands }: RemedyStep, earlier: string): Outcome {
    if (commands.some((command) => command.includes(' restore-backup '))) return this.#rescue();
    this.#require(
      this.hasKey || !this.#isBackupDoomed,
      'lets a backup expire that may have the key',
    );
    if (text.startsWith('Look up your quota')) this.#raiseQuota(text);
    if (text.startsWith('Wait for r-1')) return this.#awaitZone(text);
    if (text.includes('compare-clusters.sh --try')) return this.#compare();
    if (text.startsWith('Start the HSMs')) return this.#start(commands);
    if (text.includes('key list')) this.#require(this.active.length > 1, 'lists keys on one HSM');
    for (const command of commands) {
      const outcome = this.#run(command, text, earlier);
      if (outcome !== 'done') return outcome;
    }
    return 'done';
  }

  #require(condition: boolean, mistake: string): void {
    if (!condition) this.mistakes.push(mistake);
  }

  #run(command: string, text: string, earlier: string): Outcome {
    if (command.includes(' create-hsm ')) return this.#add(command, text);
    if (command.endsWith(' recover')) return this.#recover(command, earlier);
    if (command.startsWith('HSM=')) this.#hsm = command.slice('HSM='.length);
    else if (command.includes(' delete-hsm ')) this.#delete();
    else if (command.includes('user change-password')) this.#unlock(command);
    else if (command.includes(' disconnect-custom')) this.#storeState = 'DISCONNECTED';
    else if (command.includes(' connect-custom')) this.#storeState = 'CONNECTED';
    else if (command.includes(' update-custom')) {
      this.#require(new Set(this.active.map(({ zone }) => zone)).size > 1, 'updates in one zone');
    }
    return 'done';
  }

  #rescue(): Outcome {
    this.#isBackupDoomed = false;
    this.deeds.push('restore-backup');
    return 'done';
  }

  /** That takes AWS days, so it is a mistake if a dead HSM can safely go instead. */
  #raiseQuota(text: string): void {
    const zones = new Set(this.active.map(({ zone }) => zone));
    const canDelete = this.hasKey && zones.size > 1 && this.active.length < this.hsms.length;
    this.#require(this.#quota > 6 || !canDelete, 'needs a higher quota, but keeps a dead HSM');
    this.#quota = Math.max(this.#quota, Number(/allows (\d+)/.exec(text)?.[1]));
  }

  #requireRoom(): void {
    this.#require(this.hsms.length + this.#otherHsms < this.#quota, 'exceeds the quota');
  }

  #awaitZone(text: string): Outcome {
    const named = text.match(/r-1[a-c]/g) ?? [];
    const zone = named.find((name) => !this.#history.outages[name.slice(-1)]);
    if (zone === undefined) return 'wait';
    this.#add(`--availability-zone ${zone}`, text);
    return 'review';
  }

  #compare(): Outcome {
    this.#isCompared = true;
    this.deeds.push('compare');
    return 'review';
  }

  #start(commands: readonly string[]): Outcome {
    const started = this.hsms.filter(
      ({ id, canStart, isActive }) =>
        canStart && !isActive && commands.some((command) => command.includes(` ${id} `)),
    );
    for (const hsm of started) {
      hsm.isActive = true;
      this.deeds.push(`start ${hsm.id}`);
    }
    this.#synchronize(this.hasKey);
    return started.length > 0 ? 'review' : 'done';
  }

  #synchronize(hasKey: boolean): void {
    for (const hsm of this.active) hsm.hasKey = hasKey;
  }

  #add(command: string, text: string): Outcome {
    const { outages } = this.#history;
    const first = read('availability-zone', command).slice(-1);
    const others = /If AWS refuses.*?, use (.*?),/.exec(text)?.[1].split(' or ') ?? [];
    const zones = [first, ...others.map((name) => name.slice(-1))];
    const isRuledOut = (one: string): boolean =>
      text.includes('already failed') &&
      one === first &&
      outages[one] === 'degrades' &&
      this.#count(`in ${one}`) > 0;
    const zone = zones.find((one) => outages[one] !== 'is refused' && !isRuledOut(one));
    if (zone === undefined) {
      this.#require(text.includes('If AWS refuses'), `has no way on if ${first} refuses`);
      return this.#awaitZone(text);
    }
    this.#requireRoom();
    const isActive = outages[zone] === undefined;
    const there = this.hsms.filter((hsm) => hsm.zone === zone && hsm.isActive === isActive);
    this.#require(there.length < 2, `adds a third ${isActive ? 'active' : 'dead'} HSM in ${zone}`);
    this.#hsm = `hsm-new-${this.deeds.length}`;
    this.hsms.push({
      id: this.#hsm,
      zone,
      isActive,
      canStart: false,
      hasKey: isActive && this.hasKey,
    });
    this.deeds.push(`add HSM ${this.#count(`in ${zone}`) + 1} in ${zone}`);
    if (isActive) this.backups.push(this.hasKey);
    return isActive && zone === first ? 'done' : 'review';
  }

  #count(ending: string): number {
    return this.deeds.filter((deed) => deed.endsWith(ending)).length;
  }

  #delete(): void {
    this.#require(this.hasKey, 'deletes an HSM while the key does not work');
    this.hsms.splice(
      this.hsms.findIndex(({ id }) => id === this.#hsm),
      1,
    );
    this.backups.push(this.hasKey);
    this.deeds.push(`delete ${this.#hsm}`);
  }

  #unlock(command: string): void {
    const { quorum, place } = this.#history;
    const canStart = place === 'Keyspan' && this.hsms.some((hsm) => hsm.canStart && !hsm.isActive);
    this.#require(this.hasKey || !canStart, 'changes a user before HSMs are started');
    this.#require(quorum === 1 || command.includes('--approval'), 'ignores the quorum');
    this.locked.delete(read('username', command));
    this.deeds.push(`unlock ${read('username', command)}`);
  }

  /** A reader who may choose takes the first backup that was not tried, or else waits. */
  #recover(command: string, earlier: string): Outcome {
    const named = /BACKUP=(backup-\d+)/.exec(command)?.[1];
    const offered = named ? [named] : (earlier.match(/backup-\d+/g) ?? []);
    const id = offered.find((one) => this.#count(`from ${one}`) === 0);
    if (id === undefined) return 'wait';
    this.#requireRoom();
    this.deeds.push(`recover from ${id}`);
    this.#synchronize(this.backups[Number(id.slice('backup-'.length))]);
    // the reader deletes the temporary cluster at once only if it was of no use
    if (this.hasKey) this.#otherHsms += 1;
    return 'review';
  }
}
