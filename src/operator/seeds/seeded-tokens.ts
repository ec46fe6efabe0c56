import type { Events } from '../../audit/events.js';
import type { ClusterSet } from '../../cluster/clusters.js';
import type { Partition } from '../../cluster/partitions/partition.js';
import { findTokenCluster } from '../../cluster/partitions/token-cluster.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { Logger } from '../../core/logs/log.js';
import { ReadWriteLock } from '../../core/tasks/read-write-lock.js';
import { createToken } from '../token-actions.js';
import type { DefaultToken, TokenSeedResult } from '../../protocol/keyspan/operator.js';
import type { TokenSpec } from '../../protocol/keyspan/token-specs.js';
import type { SeedMode } from '../../protocol/seed-rule.js';
import { checkPins, type CheckedPins, type PinField, type PinParts } from './token-pins.js';

interface TokenParts extends PinParts {
  readonly config: { readonly pkcs11Profile: string };
  readonly ending: AbortController;
  readonly events: Events;
  readonly log: Logger;
}

interface NamedToken {
  readonly serial: string;
  readonly pin: string;
  /** the version of the token file with which the PIN was last tried, and whether it was right */
  tried?: { readonly file: string | undefined; readonly isRight: boolean };
}

/**
 * Creates the tokens that seeds and `--token` request, and remembers their PINs for `keyspan env`.
 */
export class SeededTokens {
  readonly #context: TokenParts;
  readonly #clusters: ClusterSet;
  /** prevents concurrent requests from creating two tokens with the same label */
  readonly #lock = new ReadWriteLock();
  /** the tokens of the most recent request come first; their PINs are kept only in memory */
  #named: readonly NamedToken[] = [];

  constructor(context: TokenParts, clusters: ClusterSet) {
    this.#context = context;
    this.#clusters = clusters;
  }

  /**
   * Creates the tokens whose labels do not exist yet, and leaves existing tokens unchanged. A token
   * that no HSM can serve is only reported, because the remedies need a running daemon.
   * @throws KeyspanError KeyspanUsage unless the profile is `softhsm`
   */
  async apply(specs: readonly TokenSpec[]): Promise<TokenSeedResult> {
    const { ending } = this.#context;
    this.#requireProfile();
    return await this.#lock.exclusive(async () => {
      const result = { made: 0, present: 0, withOtherPin: [] as string[] };
      const unavailable: string[] = [];
      const named: NamedToken[] = [];
      for (const spec of specs) {
        if (ending.signal.aborted) break;
        const existing = this.#list().find(({ info }) => info?.label === spec.label);
        if (!existing && findTokenCluster(this.#clusters.all)?.members.length === 0) {
          unavailable.push(spec.label);
          continue;
        }
        const { serial } = existing ?? (await this.#create(spec));
        const hasPin = !existing || (await this.#hasPin(existing, spec.pin));
        result[existing ? 'present' : 'made'] += 1;
        if (hasPin === undefined) unavailable.push(spec.label);
        if (hasPin === false) result.withOtherPin.push(spec.label);
        const tried = { file: this.#find(serial)?.tokenFileId, isRight: hasPin ?? false };
        named.push({ serial, pin: spec.pin, tried });
      }
      this.#remember(named);
      return { ...result, ...(unavailable.length > 0 && { unavailable }) };
    });
  }

  /**
   * Compares the PINs of a seed's token with those that a seed last gave it.
   * @returns undefined if the token does not exist
   * @throws the errors of `checkPins`; KeyspanUsage unless the profile is `softhsm`
   */
  async check(spec: TokenSpec, mode?: SeedMode): Promise<CheckedPins | undefined> {
    this.#requireProfile();
    const token = this.#list().find(({ info }) => info?.label === spec.label);
    if (!token) return undefined;
    const accepts = (field: PinField, pin: string) => this.#hasPin(token, pin, field);
    return await checkPins(this.#context, spec, { serial: token.serial, accepts }, mode);
  }

  has(label: string): boolean {
    return this.#list().some(({ info }) => info?.label === label);
  }

  /**
   * Returns the most recently requested token that still exists, or else the oldest token, or else
   * the free slot.
   */
  async findDefault(): Promise<DefaultToken> {
    const named = this.#named.find(({ serial }) => this.#find(serial));
    const token = named ? this.#find(named.serial) : this.#list()[0];
    const { info, slot = 0 } = token ?? {};
    // some applications pad labels with NUL, which no environment variable can hold
    const [label = ''] = (info?.label ?? '').split('\0');
    return { label, slot, pin: token && named ? await this.#confirmPin(token, named) : '' };
  }

  /** Keeps `keyspan env` current after the operator has changed a PIN. */
  notePin(serial: string, pin: string): void {
    this.#named = this.#named.map((named) => (named.serial === serial ? { serial, pin } : named));
  }

  #requireProfile(): void {
    const { pkcs11Profile } = this.#context.config;
    if (pkcs11Profile === 'softhsm') return;
    const message =
      `Tokens need the softhsm profile, but the installation is running with the ` +
      `${pkcs11Profile} profile. To change that, run ` +
      '`keyspan restart --pkcs11-profile softhsm`.';
    throw new KeyspanError('KeyspanUsage', message);
  }

  /** Also forgets the tokens that have been deleted. */
  #remember(newest: readonly NamedToken[]): void {
    const others = new Set(this.#list().map(({ serial }) => serial));
    for (const { serial } of newest) others.delete(serial);
    this.#named = [...newest, ...this.#named.filter(({ serial }) => others.has(serial))];
  }

  /**
   * An application or a restored snapshot may have changed the PIN.
   * @returns an empty string if the remembered PIN is no longer right
   */
  async #confirmPin(token: Partition, named: NamedToken): Promise<string> {
    const file = token.tokenFileId;
    if (named.tried?.file !== file) {
      const isRight = await this.#hasPin(token, named.pin);
      if (isRight === undefined) return '';
      named.tried = { file, isRight };
    }
    return named.tried?.isRight ? named.pin : '';
  }

  #list(): Partition[] {
    return findTokenCluster(this.#clusters.all)?.partitions.list() ?? [];
  }

  #find(serial: string): Partition | undefined {
    return this.#list().find((token) => token.serial === serial);
  }

  async #create({ label, pin, soPin = pin }: TokenSpec): Promise<{ serial: string }> {
    const options = { clusters: () => this.#clusters.all, events: this.#context.events };
    return await createToken(options, { label, pin, soPin });
  }

  /** @returns undefined if no HSM can serve the token */
  async #hasPin(
    token: Partition,
    pin: string,
    field: PinField = 'pin',
  ): Promise<boolean | undefined> {
    const { isSoPin, isUserPin } = await import('../../pkcs11/softhsm/inspection.js');
    const isRight = field === 'pin' ? isUserPin : isSoPin;
    try {
      if (await isRight(token, Buffer.from(pin))) return true;
    } catch (error) {
      if (!isKeyspanError(error, 'VaultUnavailable')) throw error;
      this.#context.log.warn({ err: error, serial: token.serial }, 'a seeded token is unavailable');
      return undefined;
    }
    this.#context.log.warn({ serial: token.serial }, 'a seeded token exists with another PIN');
    return false;
  }
}
