// Each machine keeps its own audit logs. This lets the operator read those of the others.
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/system/home.js';
import type { Machine } from '../machine.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { Method } from '../peers/messages.js';
import type { AuditChunk, AuditPosition } from '../../protocol/keyspan/machines.js';

type Chunk = Omit<AuditChunk, 'machine'>;

const READ_AUDIT: Method<{ name: string; from: AuditPosition | undefined }, Chunk> = {
  name: 'read-audit',
};

export function auditHandlers(
  home: Home,
  machine: Machine,
): Pick<OperatorHandlers, 'MachineAudit'> {
  const { server, peers, roster, record } = machine;
  server.handle(READ_AUDIT, ({ name, from }) => readEnd(home, name, from));
  return {
    MachineAudit: async ({ hsm: name = 'audit', from }) => {
      const others = roster.machines.filter(({ id }) => id !== record.id);
      const deadline = deadlineIn(2 * LIMITS.peer_call_timeout_ms);
      const chunks = await Promise.all(
        others.map(({ id, name: machineName }) =>
          peers.call(id, READ_AUDIT, { name, from: from[machineName] }, deadline).then(
            (chunk) => ({ ...chunk, machine: machineName }),
            () => undefined,
          ),
        ),
      );
      const unreachable = others.filter((_, at) => !chunks[at]).map((one) => one.name);
      return {
        machine: record.name,
        chunks: chunks.filter((one) => one !== undefined),
        unreachable,
      };
    },
  };
}

/** Reads what follows `from`, also across a rotation, or else the end of the log. */
async function readEnd({ audit }: Home, name: string, from?: AuditPosition): Promise<Chunk> {
  const current = await readFile(join(audit, `${name}.jsonl`), from, LIMITS.peer_audit_max_bytes);
  if (current.isCut || current.next.file === from?.file) return current;
  const room = LIMITS.peer_audit_max_bytes - current.next.offset;
  const previous = await readFile(join(audit, `${name}.1.jsonl`), from, room);
  return { ...current, text: previous.text + current.text, isCut: previous.isCut };
}

/** Reads at most `max` bytes of whole lines from the end of a file. */
async function readFile(
  path: string,
  from: AuditPosition | undefined,
  max: number,
): Promise<Chunk> {
  await using handle = await open(path).catch(() => undefined);
  if (!handle) return { text: '', isCut: false, next: { file: '0', offset: 0 } };
  const { ino, size } = await handle.stat();
  const file = String(ino);
  const wanted = from?.file === file && from.offset <= size ? from.offset : 0;
  const start = Math.max(wanted, size - max);
  const { buffer } = await handle.read(Buffer.alloc(size - start), 0, size - start, start);
  const isCut = start > wanted;
  const end = buffer.lastIndexOf('\n') + 1;
  const text = buffer.toString('utf8', isCut ? buffer.indexOf('\n') + 1 : 0, end);
  return { text, isCut, next: { file, offset: start + end } };
}
