import type { P11Arg, P11CallName } from '../../protocol/p11/calls.js';
import type { LibraryCopy } from '../../token/instances/library-copy.js';

export class CrashGuard {
  constructor(_library: LibraryCopy, _session: number) {}
  check(_name: P11CallName, _args: readonly P11Arg[]): number | undefined {
    return undefined;
  }
  note(
    _name: P11CallName,
    _args: readonly P11Arg[],
    _how: { isDone: boolean; isActive: boolean },
  ): void {}
  forget(_session: number): void {}
  allowsDirect(_init: P11CallName, _mechanism: number, _key: number): boolean {
    return true;
  }
}
