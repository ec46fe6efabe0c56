// Each machine searches its own audit logs for the leader's CloudWatch Logs and CloudTrail.
import type { Events } from '../../audit/events.js';
import type { LogHost, LogHosts } from '../../aws/logs/log-host.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import type { Machine } from '../machine.js';
import type { Method } from '../peers/messages.js';
import type { MachineRecord } from '../records/records.js';

const READ_LOGS: Method<{ operation: keyof LogHost; params: unknown }, unknown> = {
  name: 'read-logs',
};

export function serveLogs(home: Home, events: Events, { server }: Machine): void {
  server.handle(READ_LOGS, async ({ operation, params }) => {
    const { createLocalHost } = await import('../../aws/logs/log-host.js');
    return await createLocalHost(home, events)[operation](params as never);
  });
}

export function listLogHosts(machine: Machine, local: LogHost): LogHosts {
  const { roster, record } = machine;
  return new Map(
    roster.machines.map((one) => [one.id, one.id === record.id ? local : reach(machine, one)]),
  );
}

function reach({ peers }: Machine, { id, name }: MachineRecord): LogHost {
  const remote =
    <R>(operation: keyof LogHost) =>
    async (params: unknown): Promise<R> => {
      const deadline = deadlineIn(LIMITS.log_search_ms + LIMITS.peer_call_timeout_ms);
      try {
        return (await peers.call(id, READ_LOGS, { operation, params }, deadline)) as R;
      } catch (cause) {
        const message = `The logs on machine ${name} cannot be read. Start it, or remove it.`;
        throw new KeyspanError('ServiceUnavailableException', message, { cause });
      }
    };
  return {
    summarize: remote('summarize'),
    searchStream: remote('searchStream'),
    searchHistory: remote('searchHistory'),
  };
}
