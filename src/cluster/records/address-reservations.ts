import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { ownUserId } from '../../core/home-paths.js';
import { reservationFolder } from '../../core/known-homes.js';
import { tryOr } from '../../core/fallback.js';

/**
 * Tracks the address blocks that a user's homes have chosen. Probing is not enough to find a free
 * block, because nothing listens in the block of a home that is starting or stopped.
 *
 * A reservation is a symlink named `BLOCK@OWNER` that points to its owner, and it expires when the
 * owner is gone. If there is no private, writable folder, nothing is reserved.
 */
export class Reservations {
  readonly #owner: string;
  readonly #folder: string;
  readonly #suffix: string;
  /** the blocks whose reservations this object has written */
  readonly #written = new Set<string>();

  /** @param owner a path that exists as long as the installation does */
  constructor(owner: string, folder = reservationFolder()) {
    this.#owner = owner;
    this.#folder = folder;
    this.#suffix = `@${createHash('sha256').update(owner).digest('hex').slice(0, 16)}`;
  }

  /**
   * Reserves a block unless another home has it. Every home writes its reservation before reading
   * the others, so if two claim a block concurrently, at least one sees the other.
   */
  claim(block: string): boolean {
    const own = `${block}${this.#suffix}`;
    if (!this.renew(block)) return true;
    const isTaken = this.#held().some((name) => name !== own && name.startsWith(`${block}@`));
    if (isTaken) this.release(block);
    return !isTaken;
  }

  /**
   * Reserves a block even if another home has it. This is done on every start, because /tmp may not
   * survive a reboot.
   * @returns false if the reservation cannot be written
   */
  renew(block: string): boolean {
    const link = this.#locate(block);
    this.#written.delete(block);
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      const { uid, mode } = lstatSync(this.#folder);
      if (uid !== ownUserId() || (mode & 0o077) !== 0) return false;
      if (!existsSync(link)) symlinkSync(this.#owner, link);
      this.#written.add(block);
      return true;
    } catch {
      return false;
    }
  }

  listLinks(): string[] {
    return Array.from(this.#written, (block) => this.#locate(block));
  }

  /** Writes this home's reservations again, after a cleaner has deleted them. */
  restore(): void {
    for (const block of Array.from(this.#written)) this.renew(block);
  }

  /** The owners that have reserved a block, unless this one is among them. */
  listEarlierOwners(block: string): string[] {
    const names: string[] = tryOr(() => readdirSync(this.#folder), []);
    if (names.includes(`${block}${this.#suffix}`)) return [];
    return names
      .filter((name) => name.startsWith(`${block}@`))
      .flatMap((name) => tryOr(() => readlinkSync(join(this.#folder, name)), []));
  }

  release(block: string): void {
    this.#written.delete(block);
    removeLink(this.#locate(block));
  }

  #locate(block: string): string {
    return join(this.#folder, `${block}${this.#suffix}`);
  }

  /** Lists the reservations of all homes and removes expired ones. */
  #held(): string[] {
    const held: string[] = [];
    for (const name of readdirSync(this.#folder)) {
      if (existsSync(join(this.#folder, name))) held.push(name);
      else removeLink(join(this.#folder, name));
    }
    return held;
  }
}

function removeLink(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // another home removed it first, or the link was never created
  }
}
