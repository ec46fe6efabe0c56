// Follows the keys and aliases that existed before a run, as its requests change them.
import { isDeepStrictEqual } from 'node:util';
import type {
  ApplicationCall,
  KmsResource,
  KmsResources,
  ResourceState,
} from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { isCryptographic } from '../../../protocol/aws/kms.js';
import type { DrillObservation, ResourceHistory } from '../../../protocol/keyspan/drill/drill.js';

interface Followed {
  readonly resource: KmsResource;
  readonly before: ResourceState;
  given: ResourceState[] | undefined;
  last: ResourceState;
}

export class OlderResources {
  /** absent in an installation that the command has started, where nothing is older than the run */
  readonly #kms: KmsResources | undefined;
  readonly #startRevision: number;
  /** by ARN */
  readonly #followed = new Map<string, Followed>();
  #needed: readonly KmsResource[] = [];

  constructor(kms: KmsResources | undefined) {
    this.#kms = kms;
    this.#startRevision = kms?.revision ?? 0;
  }

  get observation(): Pick<DrillObservation, 'resources' | 'deletedKeys'> {
    const histories = [...this.#followed].map(
      ([arn, followed]) => [arn, this.#describe(followed)] as const,
    );
    const deleted = this.#needed.filter((key) => key.isDeleted());
    return {
      resources: Object.fromEntries(histories),
      deletedKeys: [...new Set(deleted.map(({ name }) => name))],
    };
  }

  /** Remembers the keys that a request needed when the failure hit it. */
  noteFailure({ name, kms }: ApplicationCall): void {
    // until an alias has moved, the program's other requests need its old key
    const needsKeys = isCryptographic(name.replace('kms:', '')) || name === 'kms:UpdateAlias';
    const keys = (needsKeys && kms && this.#kms?.findResources(kms).keys) || [];
    this.#needed = keys.filter((key) => this.#isOlder(key) && !key.isDeleted());
  }

  /** @throws the service's error */
  async change<T>({ kms }: ApplicationCall, perform: () => Promise<T>): Promise<T> {
    const { keys = [], alias } = (kms && this.#kms?.findResources(kms)) ?? {};
    const named = [...keys, ...(alias ? [alias] : [])].flatMap((found) => this.#follow(found));
    const result = await perform();
    // an alias that was deleted is not found by the request that creates it again
    const aliases = [...this.#followed.values()].filter(({ last }) => 'key' in last);
    for (const followed of new Set([...named, ...aliases])) this.#noteState(followed);
    return result;
  }

  #isOlder({ arn, revision }: KmsResource): boolean {
    return revision <= this.#startRevision || this.#followed.has(arn);
  }

  #follow(resource: KmsResource): Followed[] {
    const known = this.#followed.get(resource.arn);
    if (known) return [known];
    if (!this.#isOlder(resource) || this.#followed.size >= LIMITS.drill_sites_max) return [];
    const before = this.#read(resource);
    const followed = { resource, before, given: [], last: before };
    this.#followed.set(resource.arn, followed);
    return [followed];
  }

  #noteState(followed: Followed): void {
    const state = this.#read(followed.resource);
    followed.last = state;
    const { given } = followed;
    if (!given || given.some((earlier) => isDeepStrictEqual(earlier, state))) return;
    followed.given =
      given.length < LIMITS.drill_resource_states_max ? [...given, state] : undefined;
  }

  /** A new key has another id in each run. */
  #read(resource: KmsResource): ResourceState {
    return resource.read((key) => {
      if (this.#isOlder(key)) return key.arn.replace(/.*:key\//, '');
      return key.isDeleted() ? 'a new key that cannot be used' : 'a new key';
    });
  }

  /** What a kit or `keyspan` has changed since the last request is not the program's doing. */
  #describe({ resource, before, given, last }: Followed): ResourceHistory {
    const now = this.#read(resource);
    const kept = Object.keys({ ...before, ...last }).filter((name) => last[name] === now[name]);
    const left = Object.fromEntries(kept.map((name) => [name, last[name] ?? '']));
    return { name: resource.name, before, given, left };
  }
}
