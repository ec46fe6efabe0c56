import type { Events } from '../../audit/events.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { CONSOLE_VIEWS, type ConsoleView, type ViewResults } from '../../protocol/console/api.js';
import { SEQUENCES } from '../../protocol/console/sequences.js';
import {
  OPERATOR_ACTIONS,
  type InstallationStatus,
  type OperatorAction,
} from '../../protocol/keyspan/operator.js';
import type { Action, Params } from '../../protocol/action.js';
import type { OperatorServer } from '../../operator/server.js';
import { readParams } from '../../operator/json-actions.js';
import { SEQUENCE_HANDLERS, type Page } from './sequences.js';
import type { PageAction } from './server.js';

export type ViewHandlers = {
  readonly [V in ConsoleView]: (
    params: Params<(typeof CONSOLE_VIEWS)[V]>,
    peer: string,
  ) => Promise<ViewResults[V]>;
};

interface PageActionParts {
  readonly operator: Pick<OperatorServer, 'perform'>;
  readonly views: ViewHandlers;
  readonly events: Pick<Events, 'consoleEvent'>;
  readonly status: () => Promise<InstallationStatus>;
  /** called after the action of a button has succeeded */
  readonly pressed: (action: string) => void;
}

/** Builds the table of everything that a page may call. */
export function listPageActions(parts: PageActionParts): Map<string, PageAction> {
  const { operator, views } = parts;
  const actions = new Map<string, PageAction>();
  const add = (name: string, declared: Action, action: PageAction): void =>
    void actions.set(name, declared.console === 'button' ? audited(name, action, parts) : action);
  for (const [name, declared] of Object.entries<Action>(OPERATOR_ACTIONS)) {
    if (!declared.console) continue;
    add(name, declared, (params) => operator.perform(name as OperatorAction, params));
  }
  for (const [name, declared] of Object.entries<Action>(CONSOLE_VIEWS)) {
    const view = views[name as ConsoleView] as PageAction;
    const read = (params: unknown): unknown => readParams(name, declared.request, params);
    add(name, declared, async (params, peer) => await view(read(params), peer));
  }
  const openPage = (peer: string): Page => ({
    call: async (name, params) => {
      const action = actions.get(name);
      if (!action) throw new KeyspanError('UnknownOperationException');
      return (await action(params, peer)) as never;
    },
    listHsms: async (id) =>
      (await parts.status()).clusters.find((one) => one.id === id)?.hsms ?? [],
  });
  for (const [name, run] of Object.entries(SEQUENCE_HANDLERS)) {
    const { request }: Action = SEQUENCES[name as keyof typeof SEQUENCES];
    actions.set(name, async (params, peer) => {
      return await run(readParams(name, request, params) as never, openPage(peer));
    });
  }
  return actions;
}

function audited(
  name: string,
  action: PageAction,
  { events, pressed }: PageActionParts,
): PageAction {
  return async (params, peer) => {
    const event = { action: name, ...describeTarget(params), peer };
    try {
      const result = await action(params, peer);
      events.consoleEvent(event);
      pressed(name);
      return result;
    } catch (error) {
      events.consoleEvent({
        ...event,
        code: isKeyspanError(error) ? error.code : 'InternalFailure',
      });
      throw error;
    }
  };
}

const LOGGED_CHARS = 128;

/** Picks the fields that are never secret. The parameters have not been validated. */
function describeTarget(params: unknown): { target: string | undefined; principal: string } {
  const { id, action, username, key, cluster, label, serial, as } = (params ?? {}) as Record<
    string,
    unknown
  >;
  const firstText = (...values: unknown[]): string | undefined =>
    values.find((value) => typeof value === 'string')?.slice(0, LOGGED_CHARS);
  return {
    target: firstText(id, action, username, key, cluster, label, serial),
    principal: firstText(as) ?? 'operator',
  };
}
