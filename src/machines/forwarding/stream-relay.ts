import type { Duplex } from 'node:stream';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { Machine } from '../machine.js';
import type { FindStream, Resumption, StreamRelay } from '../../websocket/application-streams.js';
import type { Tunnel } from '../peers/messages.js';
import { splice } from '../peers/tunnel-socket.js';

const RESUME: Tunnel<Resumption> = { tunnel: 'resume-application' };

/**
 * A remote PKCS #11 application's sessions are in the daemon that it reached first. When that ENI
 * closes, the application resumes at another machine, which connects it to the first daemon again.
 */
export function createStreamRelay({ server, peers, roster, record }: Machine): StreamRelay {
  const finders = new Set<FindStream>();
  server.handleTunnel(RESUME, (resumption) => {
    const take = [...finders].map((find) => find(resumption)).find(Boolean);
    if (take) return take;
    throw new KeyspanError('KeyspanRefused', 'This machine does not have the stream.');
  });
  const connect = (resumption: Resumption): Promise<Duplex> => {
    const others = roster.present.filter(({ id }) => id !== record.id);
    return Promise.any(others.map(({ id }) => peers.open(id, RESUME, resumption)));
  };
  return {
    offer: (find) => {
      finders.add(find);
      return { [Symbol.dispose]: () => void finders.delete(find) };
    },
    resume: async (resumption, client) => {
      try {
        const tunnel = await connect(resumption);
        if (client.destroyed) tunnel.destroy();
        else splice(client, tunnel);
        return 'resumed';
      } catch (error) {
        const answers = (error as AggregateError).errors as Error[];
        const isGone = answers.every(({ cause }) => isKeyspanError(cause, 'KeyspanRefused'));
        return isGone ? 'gone' : 'unreachable';
      }
    },
  };
}
