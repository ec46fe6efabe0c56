import type { AuditedService, Arrival } from '../../../audit/audited-service.js';
import { rootArn } from '../../../core/arn.js';
import type { Call } from '../../../core/call.js';
import { monotonic } from '../../../core/clock.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { isPendingDeletion } from '../records/records.js';
import type { KmsCaller, KmsContext, KmsRequest, KmsResponse } from '../requests/request.js';
import { seedConflict, type KeySeed } from './key-seed.js';
import { locateKey, type KeyEntry } from './layered-key.js';
import { explainSize } from './seed-creation.js';
import { FreedAliases, planKey, type KeyPlan } from './seed-plan.js';
import { listRebindings, type BoundSeed } from './seed-rebinding.js';
import {
  requestAliasMove,
  requestRebinding,
  requestSeed,
  type AliasMove,
  type SeedOutcome,
  type SeedProgress,
  type SeedRequest,
} from './seed-requests.js';

type KmsService = AuditedService<KmsCaller, KmsRequest, KmsResponse>;

/** The paths of KMS's own requests, which a seed's requests take too. */
interface RequestPaths {
  readonly service: Pick<KmsService, 'answered' | 'refused'>;
  /** runs a change, and repeats it after a conflict */
  readonly change: <T>(request: KmsRequest, run: () => Promise<T>) => Promise<T>;
  readonly perform: KmsService['perform'];
}

/** The `door` label of seeded keys in audit records. */
export const SEED = 'seed';

/** Plans and applies the keys and aliases of a seed, acting as their account's root. */
export class KeySeeder {
  readonly #kms: KmsContext;
  readonly #paths: RequestPaths;

  constructor(kms: KmsContext, paths: RequestPaths) {
    this.#kms = kms;
    this.#paths = paths;
  }

  /** @see locateKey */
  locateKey<E extends KeyEntry>(entry: E, usual: Pick<KeySeed, 'account' | 'region'>): E {
    return locateKey(this.#kms, entry, usual);
  }

  /** @returns undefined if the key is gone, or pending deletion */
  listAliases({
    account,
    region,
    id,
  }: Pick<KeySeed, 'account' | 'region' | 'id'>): string[] | undefined {
    const { records } = this.#kms;
    const key = records.key(account, region, id);
    if (!key || isPendingDeletion(key)) return undefined;
    return records.findAliases(key).map(({ name }) => name);
  }

  /** @see planKey */
  planKey(seed: KeySeed, call: Call): KeyPlan {
    return planKey(this.#kms, seed, call);
  }

  findFreedAliases(plans: readonly KeyPlan[]): FreedAliases {
    return new FreedAliases(this.#kms, plans);
  }

  /**
   * Creates a key, or makes it follow its seed. A key that stays as it is gets no audit record.
   * @throws KeyspanError with an AWS code, or KeyspanConfig if the key cannot follow
   */
  async seedKey(seed: KeySeed, call: Call): Promise<SeedOutcome> {
    const actions: string[] = [];
    for (let isDone = false; !isDone;) {
      const { calls, isPartial } = await this.#commit(requestSeed(this.#kms, seed, call));
      actions.push(...calls.map(({ request }) => request.action));
      isDone = !isPartial;
    }
    if (actions.includes('CreateKey')) return 'made';
    return actions.length > 0 ? 'updated' : 'present';
  }

  /**
   * @see requestRebinding
   * @returns what needed that
   */
  async rebindKey(bound: BoundSeed, call: Call): Promise<string[]> {
    const names = listRebindings(this.#kms, bound).map(({ name }) => name);
    for (let isDone = names.length === 0; !isDone;) {
      isDone = !(await this.#commit(requestRebinding(this.#kms, bound, call))).isPartial;
    }
    return names;
  }

  /** @see requestAliasMove */
  async moveAlias(move: AliasMove, call: Call): Promise<void> {
    await this.#commit(requestAliasMove(this.#kms, move, call));
  }

  /**
   * Creates an alias, unless it exists.
   * @throws the errors of CreateAlias; KeyspanConfig if it refers to another key
   */
  async seedAlias(
    { name, target }: { readonly name: string; readonly target: string },
    { account, region }: Pick<KeySeed, 'account' | 'region'>,
    call: Call,
  ): Promise<void> {
    const alias = this.#kms.records.effectiveAlias(account, region, name);
    if (alias?.target === target) return;
    if (alias) throw seedConflict('The alias already refers to another key.');
    const caller = { principal: parsePrincipal(rootArn(account)), region };
    const params = { AliasName: name, TargetKeyId: target };
    await this.#paths.perform('CreateAlias', params, 'json', caller, call, SEED);
  }

  /** Makes one commit, and audits it as the requests that would have had its effect. */
  async #commit({ request, run }: SeedRequest): Promise<SeedProgress> {
    const { service, change } = this.#paths;
    const beganMs = monotonic();
    const toArrival = (made: KmsRequest): Arrival<KmsCaller, KmsRequest> => {
      const { action, caller, call } = made;
      return { action, caller, call, door: SEED, beganMs, request: made };
    };
    try {
      const progress = await change(request, run).catch(explainSize);
      for (const made of progress.calls) service.answered(toArrival(made.request), made.answer);
      return progress;
    } catch (error) {
      throw service.refused(toArrival(request), error);
    }
  }
}
