import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import type { Home } from '../../core/home-paths.js';
import { object, oneOf, optional, text, type Infer } from '../../protocol/schema.js';

const schema = object({
  v: oneOf(1),
  id: text({ max: 64 }),
  advertise: optional(text({ max: 512 })),
  shared: optional(text({ max: 4_096 })),
});

/** Which machine a home is, with the options that a restart need not repeat. */
export type MachineIdentity = Infer<typeof schema>;

/**
 * Reads the home's identity or creates one, and remembers the options that were given.
 * @throws KeyspanError KeyspanConfig if the file is damaged
 */
export function loadIdentity(
  home: Home,
  given: Pick<MachineIdentity, 'advertise' | 'shared'>,
): MachineIdentity {
  const before = readIdentity(home.machine);
  const { advertise = before?.advertise, shared = before?.shared } = given;
  return { v: 1, id: before?.id ?? randomBytes(16).toString('hex'), advertise, shared };
}

export function saveIdentity({ machine: path }: Home, identity: MachineIdentity): void {
  replaceAtomically(path, `${JSON.stringify(identity)}\n`, { mode: 0o600, flush: true });
}

function readIdentity(path: string): MachineIdentity | undefined {
  if (!existsSync(path)) return undefined;
  try {
    return schema(JSON.parse(readFileSync(path, 'utf8')));
  } catch (cause) {
    const message = `${path} is damaged, or from a newer Keyspan.`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}
