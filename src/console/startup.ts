import type { LoadGenerator } from '../operator/load-generator.js';
import type { LoadStatus } from '../protocol/keyspan/console-actions.js';
import type { ConsoleParts } from './views/console-parts.js';
import { readSavedConsole } from './saved-console.js';
import type { WebConsole } from './web-console.js';

/**
 * Adds the actions of `keyspan console` and `keyspan load`. Their code is loaded when they are
 * first used, or now if a page was open when the daemon last stopped.
 * @returns the console as one of the daemon's endpoints
 */
export async function prepareConsole(parts: ConsoleParts) {
  const { operator, cleanup, config, log } = parts;
  const load = addLoadActions(parts);
  let loaded: Promise<WebConsole> | undefined;
  let created: WebConsole | undefined;
  const create = async (): Promise<WebConsole> => {
    const module = await import('./web-console.js');
    created = new module.WebConsole(parts, await parts.loadViews(), load);
    return created;
  };
  const getConsole = (): Promise<WebConsole> => (loaded ??= create());
  cleanup.defer(async () => await (await loaded)?.[Symbol.asyncDispose]());
  operator.add({
    ConsoleOpen: async (where) => await (await getConsole()).open(where),
    ConsoleClose: async () => {
      await (await getConsole()).close();
      return {};
    },
  });
  const saved = readSavedConsole(config.home);
  const warn = (err: unknown): void => log.warn({ err }, 'the console could not be reopened');
  if (saved?.isWatched) await (await getConsole()).open(saved).catch(warn);
  return {
    listening: () =>
      created?.address ? [{ listener: 'console' as const, ...created.address }] : [],
  };
}

/** @returns a function that returns the load that is running */
function addLoadActions(parts: ConsoleParts): () => LoadStatus | undefined {
  const { operator, events, cleanup } = parts;
  let load: LoadGenerator | undefined;
  const running = (): LoadStatus | undefined => (load?.isRunning ? load.status : undefined);
  cleanup.defer(() => load?.[Symbol.dispose]());
  operator.add({
    LoadStart: async (plan) => {
      const started = await (await import('./views/load.js')).startLoad(parts, plan);
      load?.[Symbol.dispose]();
      load = started;
      events.operatorEvent({ action: 'load start', target: plan.key });
      return load.status;
    },
    LoadStop: async () => {
      const stopped = running();
      load?.[Symbol.dispose]();
      if (stopped) events.operatorEvent({ action: 'load stop' });
      return { load: stopped };
    },
  });
  for (const action of ['HsmKill', 'HsmCrash', 'HsmPause', 'HsmWipe'] as const) {
    operator.wrap(action, ({ id }, perform) => load?.keepBusy(id, perform) ?? perform());
  }
  return running;
}
