// Collects the steps of remedies, and follows what they do to the cluster (../DESIGN.md).
import type { RemedyStep } from '../../../protocol/cloudhsm/review.js';
import { countByZone, differs, hasStrategy, listZones, type Case, type User } from '../case.js';
import type { Item } from '../outputs.js';
import { findStore } from '../stores.js';
import { variable } from './shell.js';
import { sh, type Word } from '../../../core/text/shell-words.js';
import { isChangingType } from '../../../protocol/cloudhsm/usable-states.js';

export type Service = 'user' | 'quorum' | 'cluster';

export interface PlannedUser {
  readonly name: string;
  role: string;
  /** whether every HSM has the user, unlocked */
  canLogIn: boolean;
  hasMfa: boolean;
  /** undefined if the client is too old to show it */
  hasApprovalKey: boolean | undefined;
}

export interface PlannedStore {
  readonly id: string;
  /** the cluster that it uses, according to the evidence */
  readonly cluster: string | undefined;
  state: Item<'keyStores'>['ConnectionState'];
  /** why it is FAILED */
  error: string | undefined;
  /** according to the evidence, and so perhaps on purpose */
  readonly wasDisconnected: boolean;
  /** whether it still points to the cluster from whose backup this one was restored */
  isOnOrigin: boolean;
}

/** The cluster as it will be after the steps so far. */
export interface PlannedState {
  /** undefined if the evidence lacks them */
  readonly users: PlannedUser[] | undefined;
  /** without those that are unknown, or on which the HSMs disagree */
  readonly quorums: Partial<Record<Service, number>>;
  /** the active HSMs */
  readonly hsmsByZone: Map<string, number>;
  /** all HSMs, because each counts toward the quota */
  hsmCount: number;
  readonly store: PlannedStore | undefined;
  /** whether mutual TLS is known to be enforced, at least on some HSMs */
  isEnforced: boolean;
  retentionDays: number | undefined;
  /** the subjects of the findings that no baseline accepts */
  readonly open: ReadonlySet<string>;
  /** the procedures that serve several findings, once they are planned */
  readonly done: Set<string>;
  /** whether a step has changed something that the existing backups lack */
  isChanged: boolean;
  /** whether an HSM was added since, whose backup is newer than that in the variable BEFORE */
  isBackupComing: boolean;
  /** whether the steps have created a cluster that takes this one's place */
  isReplaced: boolean;
}

function toPlannedUser(user: User): PlannedUser {
  const isUniform = !differs([user.role, user.mfa, user['cluster-coverage']]);
  return {
    name: user.username,
    role: user.role,
    canLogIn: user.locked === 'false' && isUniform,
    hasMfa: hasStrategy(user.mfa) || differs(user.mfa),
    hasApprovalKey: user.quorum && hasStrategy(user.quorum),
  };
}

function toPlannedStore(given: Case, open: ReadonlySet<string>): PlannedStore | undefined {
  const store = findStore(given);
  if (!store) return undefined;
  const { CustomKeyStoreId: id, ConnectionState: state } = store;
  const isOnOrigin = store.CloudHsmClusterId !== given.cluster.ClusterId;
  // whoever accepts this finding wants the store to stay where it is
  if (isOnOrigin && !open.has('key-store-unfit: cluster')) return undefined;
  return {
    id,
    cluster: store.CloudHsmClusterId,
    state,
    error: state === 'FAILED' ? store.ConnectionErrorCode : undefined,
    wasDisconnected: state === 'DISCONNECTED',
    isOnOrigin,
  };
}

export function readState(given: Case, open: ReadonlySet<string>): PlannedState {
  const { evidence, cluster } = given;
  const values = Object.entries(evidence.find('quorums')?.[0] ?? {});
  return {
    users: evidence.find('users')?.map(toPlannedUser),
    quorums: Object.fromEntries(values.filter(([, value]) => typeof value === 'number')),
    hsmsByZone: countByZone(cluster),
    hsmCount: cluster.Hsms.length,
    store: toPlannedStore(given, open),
    open,
    isEnforced: evidence.listKnown('enforcement').some((level) => level !== 'none'),
    retentionDays: Number(cluster.BackupRetentionPolicy?.Value) || undefined,
    done: new Set(),
    isChanged: false,
    isBackupComing: false,
    isReplaced: false,
  };
}

/** Adds the steps of one finding to a plan. */
export type Repair = (plan: Plan) => void;

/** No safe steps are known. What `instead` adds replaces all steps of the finding. */
export class Obstacle extends Error {
  readonly instead: Repair;

  constructor(instead: Repair) {
    super();
    this.instead = instead;
  }
}

/** Only another cluster helps. The steps that lead to it replace all steps of the finding. */
export class DeadEnd extends Error {
  readonly kind: 'lockout' | 'no-backup' | 'dead-hsms';

  /** @param reason why nobody can change users any more */
  constructor(kind: DeadEnd['kind'], reason?: string) {
    super(reason);
    this.kind = kind;
  }
}

export const needsActiveHsm = (): Obstacle =>
  new Obstacle((plan) => plan.add('Review the cluster again once one of its HSMs is active.'));

export type StepOptions = Partial<Pick<RemedyStep, 'until' | 'irreversible'>>;

/** A remedy can be followed by hand, and some also with docs/key-store-runbook.sh. */
type Way = 'by hand' | 'runbook' | 'both';

export class Plan {
  readonly given: Case;
  readonly state: PlannedState;
  readonly clusterId: string;
  readonly region: Word;
  readonly #entries: { readonly step: RemedyStep; readonly way: Way }[] = [];
  #way: Way = 'both';

  /** @param state is copied, so that a plan can be discarded */
  constructor(given: Case, state: PlannedState) {
    this.given = given;
    this.state = structuredClone(state);
    this.clusterId = given.cluster.ClusterId;
    this.region = listZones(given.cluster)[0]?.slice(0, -1) ?? variable('REGION');
  }

  add(text: string, commands: readonly string[] = [], options: StepOptions = {}): void {
    const step = { text, commands, irreversible: false, ...options };
    this.#entries.push({ step, way: this.#way });
  }

  /** The steps that `addSteps` adds belong to only one way of following the remedy. */
  only(way: Exclude<Way, 'both'>, addSteps: () => void): void {
    const outer = this.#way;
    this.#way = way;
    addSteps();
    this.#way = outer;
  }

  get steps(): RemedyStep[] {
    return this.#entries.filter(({ way }) => way !== 'runbook').map(({ step }) => step);
  }

  /** undefined if the runbook has no part in the remedy */
  get runbookSteps(): RemedyStep[] | undefined {
    if (!this.#entries.some(({ way }) => way === 'runbook')) return undefined;
    return this.#entries.filter(({ way }) => way !== 'by hand').map(({ step }) => step);
  }

  /** @returns whether this is the first finding that asks for a procedure */
  begin(procedure: string): boolean {
    const isNew = !this.state.done.has(procedure);
    this.state.done.add(procedure);
    return isNew;
  }

  /** Whether a rule has a finding that no baseline accepts. */
  isOpen(rule: string): boolean {
    return [...this.state.open].some((subject) => subject.split(':')[0] === rule);
  }

  /** @throws Obstacle while an HSM joins or leaves, or the cluster migrates */
  requireSettled(): void {
    const { State, Hsms } = this.given.cluster;
    const hsm = Hsms.find((listed) => listed.State.endsWith('_IN_PROGRESS'));
    if (!hsm && !isChangingType(State)) return;
    const change = hsm ? `${hsm.HsmId} is ${hsm.State}` : `the cluster is ${State}`;
    throw new Obstacle((plan) =>
      plan.add(`Change nothing while ${change}. Wait until that has ended, and review it again.`),
    );
  }

  /** @throws Obstacle unless a change to users, policies or keys would reach the HSMs */
  changeHsms(): void {
    this.requireSettled();
    if (this.state.hsmsByZone.size === 0) throw needsActiveHsm();
    this.state.isChanged = true;
    this.state.isBackupComing = false;
  }

  /** Completes a command of the AWS CLI. */
  aws(words: string, region = this.region): string {
    return `aws ${words} ${sh`--region ${region}`}`;
  }

  /** Like `aws`, for a command that prints one value. */
  query(words: string, path: Word, region = this.region): string {
    return `${this.aws(words, region)} ${sh`--output text --query ${path}`}`;
  }

  describeCluster(path: Word, id: Word = this.clusterId): string {
    return this.query(sh`cloudhsmv2 describe-clusters --filters clusterIds=${id}`, path);
  }

  /**
   * Queries the newest backup, however many pages that takes.
   * @param path begins with `[Backups][]`. The CLI also applies it to empty pages and to its own
   * NextToken, for which a simpler path would print None
   */
  describeBackups(filters: string, path: Word, region = this.region): string {
    const options = `--filters ${filters} --no-sort-ascending --max-items 1`;
    return this.query(`cloudhsmv2 describe-backups ${options}`, path, region);
  }

  /** Completes a command of `cloudhsm-cli`. */
  cli(words: string): string {
    return `cloudhsm-cli ${words} ${sh`--cluster-id ${this.clusterId}`}`;
  }
}
