import { LIMITS } from '../../../core/limits.js';
import { formatNumber, type Tally, type WasteList } from './waste-list.js';

/** What one call has created: a session, a key or a key pair. */
interface Resource {
  /** its number, in the order of creation */
  readonly serial: number;
  handles: readonly number[];
  isCounted: boolean;
  uses: number;
}

interface Options extends Pick<Tally, 'rule' | 'scope'> {
  readonly list: WasteList;
  /** follows "100 signatures left 100" */
  readonly outcome: string;
}

/** A note names the kind of its operations if this share of them had the same. */
const DOMINANT_SHARE = 0.9;

/** The part of an accumulation that a report keeps. */
class Peak implements Tally {
  readonly rule: Tally['rule'];
  readonly scope: Tally['scope'];
  count = 0;
  /** how many operations have followed a new resource */
  operations = 0;
  /** the first uses of those resources, by the name of the operation */
  readonly uses = new Map<string, number>();
  readonly #outcome: string;

  constructor({ rule, scope, outcome }: Options) {
    this.rule = rule;
    this.scope = scope;
    this.#outcome = outcome;
  }

  describe(count: string): string {
    const dominant = [...this.uses].find(([, uses]) => uses >= DOMINANT_SHARE * this.operations);
    const [noun, times] = dominant ?? ['operations', this.operations];
    const amount = times > this.count ? `up to ${count}` : count;
    return `${formatNumber(times)} ${noun} left ${amount} ${this.#outcome}`;
  }
}

/**
 * Finds the peak of the sessions, or of the keys, that a program creates for an operation and then
 * leaves behind. A resource counts if an operation runs while it is among the newest, so a pool
 * that is filled at the start does not. It no longer counts if the program goes back to it later,
 * or uses it for many operations.
 */
export class Accumulation {
  readonly #list: WasteList;
  readonly #peak: Peak;
  /** by handle */
  readonly #resources = new Map<number, Resource>();
  /** the newest resources, if no operation has followed them yet */
  #fresh: Resource[] = [];
  #serial = 0;
  #serialAtPeak = 0;
  #counted = 0;

  constructor(options: Options) {
    this.#list = options.list;
    this.#peak = new Peak(options);
  }

  add(handles: readonly number[]): void {
    this.#serial += 1;
    const resource = { serial: this.#serial, handles, isCounted: false, uses: 0 };
    for (const handle of handles) this.#resources.set(handle, resource);
    if (this.#fresh.push(resource) > LIMITS.waste_distance_max) this.#fresh.shift();
  }

  remove(handle: number): void {
    const resource = this.#resources.get(handle);
    if (!resource) return;
    if (resource.isCounted) this.#counted -= 1;
    resource.handles = resource.handles.filter((other) => other !== handle);
    this.#resources.delete(handle);
  }

  /** @param noun the operation's name in the plural, such as "signatures" */
  noteUse(handle: number, noun: string): void {
    const resource = this.#resources.get(handle);
    if (!resource) return;
    resource.uses += 1;
    const isOld = this.#serial - resource.serial >= LIMITS.waste_distance_max;
    if (isOld || resource.uses > LIMITS.waste_distance_max) {
      this.#excuse(resource);
    } else if (resource.uses === 1) {
      this.#peak.uses.set(noun, (this.#peak.uses.get(noun) ?? 0) + 1);
    }
  }

  /** Must be called for every operation, whichever resources it uses. */
  noteOperation(): void {
    if (this.#fresh.length === 0) return;
    for (const resource of this.#fresh) {
      resource.isCounted = true;
      this.#counted += resource.handles.length;
    }
    this.#fresh = [];
    this.#peak.operations += 1;
    if (this.#counted <= this.#peak.count) return;
    this.#peak.count = this.#counted;
    this.#serialAtPeak = this.#serial;
    // a key pair is two keys, but only one repetition
    if (this.#serial >= LIMITS.waste_repetitions_min) this.#list.offer(this.#peak);
  }

  #excuse({ serial, handles, isCounted }: Resource): void {
    if (isCounted && serial <= this.#serialAtPeak) this.#peak.count -= handles.length;
    for (const handle of handles) this.remove(handle);
  }
}
