import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { LifePoint } from '../../protocol/p11/watch-records.js';
import type { Life } from '../observed-application.js';

export interface WatchedLife extends Life {
  readonly id: string;
  records: number;
  /** the slots on which a forked child has called C_Login itself */
  readonly ownLogins: Set<number>;
}

/** Recognizes a program that connects again, and finds the parent of one that was forked. */
export class Lives {
  /** by connection, because a program's old one may close after its new one has been opened */
  readonly #connected = new Map<object, WatchedLife>();
  readonly #disconnected = new BoundedMap<WatchedLife>(LIMITS.watch_programs_max);
  readonly #noteUnknown: () => void;

  /** @param noteUnknown is called for a program that depends on calls which are not known here */
  constructor(noteUnknown: () => void) {
    this.#noteUnknown = noteUnknown;
  }

  connect(connection: object, own: LifePoint, parent: LifePoint): WatchedLife {
    const isNew = own.records === 0;
    const life = (isNew ? undefined : this.#find(own)) ?? {
      ...own,
      fork:
        isNew && parent.records > 0
          ? { parent: this.#find(parent), at: parent.records }
          : undefined,
      ownLogins: new Set<number>(),
    };
    this.#connected.set(connection, life);
    return life;
  }

  disconnect(connection: object): void {
    const life = this.#connected.get(connection);
    if (!life) return;
    this.#connected.delete(connection);
    this.#disconnected.delete(life.id);
    this.#disconnected.set(life.id, life);
  }

  #find({ id }: LifePoint): WatchedLife | undefined {
    const life =
      this.#disconnected.get(id) ?? [...this.#connected.values()].find((one) => one.id === id);
    if (!life) this.#noteUnknown();
    return life;
  }
}
