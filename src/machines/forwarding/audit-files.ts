// Each machine keeps its own audit logs. This lets the operator read those of the others.
import type { Events } from '../../audit/events.js';
import { deadlineIn } from '../../core/deadline.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { type Home, hsmAuditPath } from '../../core/home-paths.js';
import { LogFiles } from '../../core/logs/log-files.js';
import { listAuditPaths, listHsmAuditPaths } from '../../core/logs/log-paths.js';
import type { Machine } from '../machine.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { Method } from '../peers/messages.js';
import type { AuditChunk, AuditPosition } from '../../protocol/keyspan/machines.js';

type Chunk = Omit<AuditChunk, 'machine'>;

const READ_AUDIT: Method<{ hsm: HsmId | undefined; from: AuditPosition | undefined }, Chunk> = {
  name: 'read-audit',
};

export function auditHandlers(home: Home, events: Events, machine: Machine) {
  const { server, peers, roster, record } = machine;
  server.handle(READ_AUDIT, async ({ hsm, from }) => {
    await events.flushed();
    return await readEnd(home, hsm, from);
  });
  return {
    MachineAudit: async ({ hsm, from }) => {
      const others = roster.machines.filter(({ id }) => id !== record.id);
      const deadline = deadlineIn(2 * LIMITS.peer_call_timeout_ms);
      const chunks = await Promise.all(
        others.map(({ id, name: machineName }) =>
          peers.call(id, READ_AUDIT, { hsm, from: from[machineName] }, deadline).then(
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
  } satisfies Partial<OperatorHandlers>;
}

/** Reads what follows `from`, also across a rotation, or else the end of the log. */
async function readEnd(home: Home, hsm?: HsmId, from?: AuditPosition): Promise<Chunk> {
  const paths = hsm ? listHsmAuditPaths(hsmAuditPath(home, hsm)) : listAuditPaths(home.audit);
  await using log = await LogFiles.open(paths);
  const wanted = from ? log.toOffset(`${from.file}.${from.offset}`) : 0;
  const start = Math.max(wanted, log.size - LIMITS.peer_audit_max_bytes);
  const lines: string[] = [];
  for await (const line of log.readText(start, 'forward')) lines.push(`${line}\n`);
  const isCut = start > wanted;
  const [file = '0', offset = 0] = log.toPosition(log.size)?.split('.') ?? [];
  // a cut may fall inside a line
  return {
    text: lines.slice(isCut ? 1 : 0).join(''),
    isCut,
    next: { file, offset: Number(offset) },
  };
}
