import { createHash } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, readdirSync, symlinkSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ownUserId } from '../../core/system/home.js';

/** Addresses belong to the machine, so this place does not follow TMPDIR. */
const sharedFolder = (): string => `/tmp/keyspan-${ownUserId()}-addresses`;

/**
 * The blocks of addresses that a user's homes have chosen. Nothing listens in the block of a home
 * that is starting or stopped, so trying an address does not show that it is taken.
 *
 * A reservation is a link `BLOCK@OWNER` to its owner, and ends when that is gone. Without a private
 * folder that can be written, nothing is reserved.
 */
export class Reservations {
  readonly #owner: string;
  readonly #folder: string;
  readonly #suffix: string;

  /** @param owner a path that exists as long as the installation does */
  constructor(owner: string, folder = sharedFolder()) {
    this.#owner = owner;
    this.#folder = folder;
    this.#suffix = `@${createHash('sha256').update(owner).digest('hex').slice(0, 16)}`;
  }

  /**
   * Reserves a block unless another home has it. Each writes before it reads, so of two at the same
   * time at least one sees the other.
   */
  claim(block: string): boolean {
    const own = `${block}${this.#suffix}`;
    if (!this.renew(block)) return true;
    const isTaken = this.#held().some((name) => name !== own && name.startsWith(`${block}@`));
    if (isTaken) this.release(block);
    return !isTaken;
  }

  /**
   * Reserves a block whoever else has it. Each start does so, since /tmp may not outlast a reboot.
   * @returns false if no reservation can be written
   */
  renew(block: string): boolean {
    const link = join(this.#folder, `${block}${this.#suffix}`);
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      const { uid, mode } = lstatSync(this.#folder);
      if (uid !== ownUserId() || (mode & 0o077) !== 0) return false;
      if (!existsSync(link)) symlinkSync(this.#owner, link);
      return true;
    } catch {
      return false;
    }
  }

  release(block: string): void {
    removeLink(join(this.#folder, `${block}${this.#suffix}`));
  }

  /** The reservations of all homes. Removes those that have ended. */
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
    // another home was faster, or the link could not be made
  }
}
