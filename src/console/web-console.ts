import { randomBytes } from 'node:crypto';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { identifyPeer } from '../auth/known-secret.js';
import { KeyspanError } from '../core/errors.js';
import { isLoopback, isWildcardAddress, originAt } from '../core/network/server.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
import { readAssets } from './server/assets.js';
import { searchWithAliases } from './server/audit-search.js';
import { LiveFeed } from './server/live-feed.js';
import { listPageActions, type ViewHandlers } from './server/page-actions.js';
import { ConsoleServer, type PageAction } from './server/server.js';
import { TrafficMeter, type TrafficReading } from './server/traffic-meter.js';
import type { ConsoleLinks, LoadStatus } from '../protocol/keyspan/console-actions.js';
import { applicationViews } from './views/application-views.js';
import {
  forgetConsole,
  readSavedConsole,
  saveConsole,
  type SavedConsole,
} from './saved-console.js';
import type { ConsoleParts, ServiceViews } from './views/console-parts.js';

const LOOPBACK = '127.0.0.1';
const SECRET_BYTES = 32;

interface Address {
  readonly bind?: string | undefined;
  readonly port?: number | undefined;
}

interface Listening {
  readonly server: ConsoleServer;
  readonly feed: LiveFeed;
  readonly at: Omit<SavedConsole, 'isWatched'>;
}

/** Opens, moves and closes the console. */
export class WebConsole implements AsyncDisposable {
  readonly #parts: ConsoleParts;
  readonly #load: () => LoadStatus | undefined;
  readonly #readTraffic: () => TrafficReading;
  readonly #actions: Map<string, PageAction>;
  readonly #turns = new KeyedQueue();
  #listening: Listening | undefined;
  /** load that a page switched on ends when the last page is closed */
  #ownsLoad = false;

  constructor(parts: ConsoleParts, serviceViews: ServiceViews, load: () => LoadStatus | undefined) {
    const { operator, events, hsms } = parts;
    this.#parts = parts;
    this.#load = load;
    const meter = new TrafficMeter(events, hsms.clusters);
    this.#readTraffic = parts.readTraffic ?? (() => meter.read());
    hsms.changes.on('hsm', (cluster, hsm, state) =>
      this.#listening?.feed.noteChange({ cluster, hsm, state: state ?? 'REMOVED' }),
    );
    operator.wrap('LoadStart', async (_, perform) => {
      const started = await perform();
      this.#ownsLoad = false;
      return started;
    });
    const pressed = (action: string): void => {
      if (action === 'LoadStart') this.#ownsLoad = true;
      this.#listening?.feed.hurry();
    };
    const views: ViewHandlers = {
      ...serviceViews,
      ...applicationViews(parts),
      AuditSearch: searchWithAliases(parts.config.home.audit, (alias) =>
        parts.kms.inventory.listAliasTargets(alias),
      ),
    };
    this.#actions = listPageActions({ operator, views, events, pressed, status: parts.status });
  }

  /** undefined while the console is closed */
  get address(): { host: string; port: number } | undefined {
    const at = this.#listening?.at;
    return at && { host: at.bind, port: at.port };
  }

  /** @throws KeyspanError KeyspanUsage, KeyspanConfig */
  open(wanted: Address & { readonly withTicket?: boolean | undefined }): Promise<ConsoleLinks> {
    if (wanted.bind !== undefined && isIP(wanted.bind) === 0) {
      throw new KeyspanError('KeyspanUsage', '--bind must be an IP address, such as 0.0.0.0.');
    }
    return this.#turns.run('', async () => {
      const { server, at } = await this.#moveTo(wanted);
      const { bind, port, secret } = at;
      this.#parts.events.operatorEvent({
        action: 'console open',
        target: originAt('http', bind, port),
      });
      const origin = originAt('http', isWildcardAddress(bind) ? LOOPBACK : bind, port);
      const ticketUrl = wanted.withTicket && `${origin}/#ticket=${server.tickets.issue()}`;
      return { url: `${origin}/#secret=${secret}`, ...(ticketUrl && { ticketUrl }) };
    });
  }

  /** Signs out all pages. */
  close(): Promise<void> {
    return this.#turns.run('', async () => {
      this.#listening?.feed.sayClosed();
      await this.#stop();
      this.#stopOwnLoad();
      forgetConsole(this.#parts.config.home);
      this.#parts.events.operatorEvent({ action: 'console close' });
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#turns.run('', () => this.#stop());
  }

  async #moveTo(wanted: Address): Promise<Listening> {
    const listening = this.#listening;
    const current = listening?.at;
    const { bind = current?.bind ?? LOOPBACK, port } = wanted;
    if (listening?.at.bind === bind && (!port || port === listening.at.port)) return listening;
    const saved = readSavedConsole(this.#parts.config.home);
    const secret = saved?.secret ?? randomBytes(SECRET_BYTES).toString('base64url');
    const listen = (at: number): Promise<Listening> => this.#listen({ bind, port: at, secret });
    await this.#stop();
    try {
      // pages that were open before find the console again if it keeps its port
      this.#listening = await (port === undefined
        ? listen(saved?.port ?? 0).catch(() => listen(0))
        : listen(port));
    } catch (error) {
      if (current) this.#listening = await this.#listen(current);
      throw error;
    }
    this.#save(saved?.isWatched ?? false);
    return this.#listening;
  }

  async #listen({ bind, port, secret }: Listening['at']): Promise<Listening> {
    const { config, events, hsms, log } = this.#parts;
    const server = new ConsoleServer({
      secret,
      names: isLoopback(bind) ? undefined : [hostname(), ...config.names],
      isOtherUser: (socket) => identifyPeer(socket, 'checked') === 'other-user',
      assets: await readAssets(),
      actions: this.#actions,
      stream: (response) => feed.add(response),
      events,
      log,
    });
    const at = { bind, secret, port: await server.listen(bind, port) };
    if (!isLoopback(bind)) log.warn({ bind }, 'the console is reachable from other machines');
    const watched = (isWatched: boolean): void => {
      this.#save(isWatched);
      if (!isWatched) this.#stopOwnLoad();
    };
    const feed = new LiveFeed({
      ...this.#parts,
      clusters: hsms.clusters,
      readTraffic: this.#readTraffic,
      load: this.#load,
      watched,
    });
    return { server, feed, at };
  }

  #save(isWatched: boolean): void {
    const { config, log } = this.#parts;
    try {
      if (this.#listening) saveConsole(config.home, { ...this.#listening.at, isWatched });
    } catch (err) {
      log.warn({ err }, 'open pages of the console will not reconnect after a restart');
    }
  }

  #stopOwnLoad(): void {
    if (this.#ownsLoad) void this.#parts.operator.perform('LoadStop', {});
    this.#ownsLoad = false;
  }

  async #stop(): Promise<void> {
    const { feed, server } = this.#listening ?? {};
    this.#listening = undefined;
    feed?.[Symbol.dispose]();
    await server?.[Symbol.asyncDispose]();
  }
}
