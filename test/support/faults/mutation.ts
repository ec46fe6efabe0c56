/** The seed of fuzzers, property tests and random kills. Set `FUZZ_SEED` to try other inputs. */
export const fuzzSeed = (usual = 1): number => Number(process.env['FUZZ_SEED'] ?? usual);

/** How many messages to send. Set `FUZZ_FRAMES` for a longer run. */
export const fuzzFrames = (): number => Number(process.env['FUZZ_FRAMES'] ?? 10_000);

/** A pseudo-random number generator (mulberry32). The same seed gives the same sequence. */
export class Dice {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns a number from 0 up to, but not including, 1. */
  roll(): number {
    return this.#word() / 2 ** 32;
  }

  #word(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return (mixed ^ (mixed >>> 14)) >>> 0;
  }

  below(bound: number): number {
    return Math.floor(this.roll() * bound);
  }

  chance(probability: number): boolean {
    return this.roll() < probability;
  }

  pick<T>(choices: readonly T[]): T {
    return choices.at(this.below(choices.length)) as T;
  }

  /** Picks by weight. */
  weighed<T>(choices: readonly (readonly [T, number])[]): T {
    let left = this.roll() * choices.reduce((sum, [, weight]) => sum + weight, 0);
    for (const [choice, weight] of choices) {
      left -= weight;
      if (left < 0) return choice;
    }
    return (choices.at(0) as readonly [T, number])[0];
  }

  bytes(length: number): Buffer {
    const made = Buffer.allocUnsafe(length);
    for (let at = 0, word = 0; at < length; at += 1) {
      word = at % 4 === 0 ? this.#word() : word >>> 8;
      made[at] = word;
    }
    return made;
  }
}

export type Members = Record<string, unknown>;

const PROTOTYPE_NAMES = ['__proto__', 'constructor', 'prototype', 'toString', 'hasOwnProperty'];
const NUMBERS = [-1, 0, 0.5, 255, 65_536, 2 ** 31, 2 ** 53, -(2 ** 53), 1e308, -1e308];
const TEXTS = ['', ' ', '\0', '\ud800', '\u{1f511}', '../..', '%s%n', '=', 'A===', 'true', '{}'];

/** Lists and objects nested to the given depth. */
export function nested(depth: number): unknown {
  let value: unknown = [];
  for (let i = 0; i < depth; i += 1) value = i % 2 === 0 ? [value] : { a: value };
  return value;
}

/** A random value of any type, which is usually invalid. */
export function strangeValue(dice: Dice): unknown {
  return dice.weighed<() => unknown>([
    [() => null, 2],
    [() => dice.chance(0.5), 1],
    [() => dice.pick(NUMBERS), 2],
    [() => dice.pick(TEXTS), 2],
    [() => dice.bytes(dice.below(40)), 1],
    [() => [], 1],
    [() => ({}), 1],
    [() => [dice.pick(TEXTS), dice.pick(NUMBERS)], 1],
    [() => defineField(dice.pick(PROTOTYPE_NAMES), dice.pick(TEXTS)), 1],
    [() => nested(1 + dice.below(28)), 1],
    [() => 'x'.repeat(dice.below(9_000)), 1],
  ])();
}

/** Defines an own property with any name. A plain assignment would not work for `__proto__`. */
export function defineField(name: string, value: unknown, target: Members = {}): Members {
  const settings = { value, enumerable: true, configurable: true, writable: true };
  return Object.defineProperty(target, name, settings);
}

/** The given bytes with a few of them changed, removed or inserted. */
export function mutatedBytes(dice: Dice, bytes: Uint8Array): Buffer {
  const changed = Buffer.from(bytes);
  if (changed.length === 0) return dice.bytes(1 + dice.below(8));
  const at = dice.below(changed.length);
  return dice.weighed<() => Buffer>([
    [() => flippedBytes(dice, changed), 6],
    [() => changed.subarray(0, at), 1],
    [() => Buffer.concat([changed, dice.bytes(1 + dice.below(16))]), 1],
    [() => Buffer.concat([changed.subarray(0, at), dice.bytes(1), changed.subarray(at)]), 1],
    [() => Buffer.concat([changed.subarray(0, at), changed.subarray(at + 1)]), 1],
  ])();
}

/** The given bytes with one to three bits flipped. */
export function flippedBytes(dice: Dice, given: Uint8Array): Buffer {
  const bytes = Buffer.from(given);
  for (let count = 1 + dice.below(3); count > 0; count -= 1) {
    const at = dice.below(bytes.length);
    bytes[at] = (bytes[at] ?? 0) ^ (1 << dice.below(8));
  }
  return bytes;
}

function mutatedText(dice: Dice, text: string): string {
  const at = dice.below(text.length + 1);
  return dice.weighed<() => string>([
    [() => text.slice(0, at) + String.fromCharCode(32 + dice.below(224)) + text.slice(at + 1), 3],
    [() => text.slice(0, at), 1],
    [() => text + text, 1],
    [() => text.padEnd(text.length + dice.below(5_000), text || 'x'), 1],
    [() => dice.pick(TEXTS), 1],
  ])();
}

/** A value similar to the given one, usually of the same type. */
export function mutatedValue(dice: Dice, value: unknown): unknown {
  if (dice.chance(0.15)) return strangeValue(dice);
  if (typeof value === 'string') return mutatedText(dice, value);
  if (typeof value === 'number') return dice.chance(0.5) ? dice.pick(NUMBERS) : dice.below(2_000);
  if (typeof value === 'boolean') return !value;
  if (value instanceof Uint8Array) return mutatedBytes(dice, value);
  if (Array.isArray(value)) return mutatedList(dice, value);
  if (typeof value === 'object' && value !== null) return mutatedFields(dice, value as Members);
  return strangeValue(dice);
}

function mutatedList(dice: Dice, list: readonly unknown[]): unknown[] {
  const at = dice.below(list.length);
  return dice.weighed<() => unknown[]>([
    [() => list.map((item, i) => (i === at ? mutatedValue(dice, item) : item)), 3],
    [() => [...list, ...list], 1],
    [() => list.slice(1), 1],
    [() => [...list, strangeValue(dice)], 1],
    [() => Array.from({ length: 2 + dice.below(200) }, () => list[at] ?? 'x'), 1],
  ])();
}

/** The given fields with one of them dropped, added, renamed, doubled or changed. */
export function mutatedFields(dice: Dice, members: Members): Members {
  const copy: Members = { ...members };
  const name = dice.pick(Object.keys(members));
  const changed = (value: unknown): Members => defineField(name, value, copy);
  const change: readonly (readonly [() => Members, number])[] =
    name === undefined
      ? []
      : [
          [() => changed(mutatedValue(dice, members[name])), 6],
          [() => changed(strangeValue(dice)), 1],
          [() => changed([members[name]]), 0.5],
          [() => (delete copy[name], copy), 1],
          [() => (delete copy[name], defineField(name.toLowerCase(), members[name], copy)), 0.5],
        ];
  return dice.weighed<() => Members>([
    ...change,
    [() => defineField(dice.pick(PROTOTYPE_NAMES), strangeValue(dice), copy), 0.5],
    [() => defineField(`Unknown${dice.below(9)}`, strangeValue(dice), copy), 1],
  ])();
}
