import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { digest } from './keyed-digest.js';
import type { Scope, Tally, WasteList } from './waste-list.js';

export interface Search {
  /** the digest of its template */
  readonly template: string;
  /** such as "by CKA_LABEL", without the values */
  readonly criteria: string;
  readonly found: number[];
}

/** An operation with a key. */
export interface KeyUse {
  readonly mechanism: number;
  readonly key: number;
  readonly isSessionKey: boolean;
  /** see `ObjectIdentities` */
  readonly identify: (handle: number) => string;
}

/** Counts the logins, or the calls of C_Initialize, that serve only a few operations each. */
class RepeatedStep {
  readonly #list: WasteList;
  #tally: Tally;
  #isPending = false;
  #hasEnded = true;
  /** how many operations have followed the last step */
  #served = 0;
  /** the key and mechanism that have followed each step of the tally */
  #purpose = '';

  constructor(list: WasteList, habit: Omit<Tally, 'count'>) {
    this.#list = list;
    this.#tally = { ...habit, count: 0 };
  }

  begin(): void {
    this.#isPending = true;
  }

  /** Unless the program has ended the last step, the next one only replaces a lost connection. */
  end(): void {
    this.#hasEnded = true;
  }

  excuse(): void {
    this.#isPending = false;
  }

  noteUse(use: KeyUse): void {
    const isInTest = this.#tally.scope.test !== undefined;
    if (this.#isPending && isInTest) {
      this.#count('');
    } else if (this.#isPending && !use.isSessionKey) {
      // a suite logs in for each test too, but its tests differ in what they do next
      this.#count(`${use.mechanism} ${use.identify(use.key)}`);
    }
    this.#served += 1;
  }

  #count(purpose: string): void {
    if (purpose !== this.#purpose) this.#tally = { ...this.#tally, count: 0 };
    if (this.#hasEnded && this.#served <= LIMITS.waste_distance_max) {
      this.#tally.count += 1;
      this.#list.offer(this.#tally);
    }
    this.#purpose = purpose;
    this.#isPending = false;
    this.#hasEnded = false;
    this.#served = 0;
  }
}

const describeLogins = (count: string): string =>
  `It logged in ${count} times, where once would do.`;

const describeInitializations = (count: string): string =>
  `It called C_Initialize ${count} times, where once would do.`;

const describeSearches =
  (criteria: string) =>
  (count: string): string =>
    `${count} equal searches ${criteria} had the same result, and an operation followed each.`;

/** Counts the set-up that one process repeats within a scope. */
export class RepeatedSetUp {
  readonly scope: Scope;
  readonly logins: RepeatedStep;
  readonly initializations: RepeatedStep;
  readonly #list: WasteList;
  /** by the digest of the template and the result */
  readonly #searches = new BoundedMap<Tally>(LIMITS.waste_values_max);
  /** the searches since the last operation, by their template */
  readonly #pending = new BoundedMap<Search>(LIMITS.waste_pending_searches_max);
  /** how many operations have followed the last search */
  #served = 0;
  #isRecovering = false;

  constructor(scope: Scope, list: WasteList) {
    this.scope = scope;
    this.#list = list;
    this.logins = new RepeatedStep(list, {
      rule: 'repeated-login',
      scope,
      describe: describeLogins,
    });
    this.initializations = new RepeatedStep(list, {
      rule: 'repeated-initialize',
      scope,
      describe: describeInitializations,
    });
  }

  noteSearch(search: Search): void {
    // a search without a result often just checks that a label is free
    if (search.found.length > 0) this.#pending.set(search.template, search);
  }

  /** After an injected failure, a program is right to repeat its set-up. */
  noteFault(): void {
    this.#isRecovering = true;
  }

  noteUse(use: KeyUse): void {
    if (this.#isRecovering) this.#excuse();
    this.initializations.noteUse(use);
    this.logins.noteUse(use);
    if (this.#pending.size > 0) {
      if (this.#served <= LIMITS.waste_distance_max) this.#countSearches(use);
      this.#pending.clear();
      this.#served = 0;
    }
    this.#served += 1;
  }

  #excuse(): void {
    this.#isRecovering = false;
    this.#pending.clear();
    this.logins.excuse();
    this.initializations.excuse();
  }

  #countSearches({ identify }: KeyUse): void {
    for (const { template, criteria, found } of this.#pending.values()) {
      const objects = found.map(identify).sort();
      // most searches have one result, which needs no digest to stay small
      const result = objects.length === 1 ? objects[0] : digest(objects.join(' '));
      const tally = this.#searches.getOrInsertComputed(`${template} ${result}`, () => ({
        rule: 'repeated-search',
        scope: this.scope,
        count: 0,
        describe: describeSearches(criteria),
      }));
      tally.count += 1;
      this.#list.offer(tally);
    }
  }
}
