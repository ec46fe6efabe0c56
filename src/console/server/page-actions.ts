import type { Events } from '../../audit/events.js';
import { isKeyspanError } from '../../core/errors.js';
import {
  BUTTON_ACTIONS,
  BUTTON_VIEWS,
  CONSOLE_VIEWS,
  READING_ACTIONS,
  type ConsoleView,
  type ViewResults,
} from '../../protocol/keyspan/console-api.js';
import type { Infer } from '../../protocol/schema.js';
import type { OperatorServer } from '../../operator/server.js';
import { readParams } from '../../operator/json-actions.js';
import type { PageAction } from './server.js';

export type ViewHandlers = {
  readonly [V in ConsoleView]: (
    params: Infer<(typeof CONSOLE_VIEWS)[V]>,
    peer: string,
  ) => Promise<ViewResults[V]>;
};

const AUDITED: ReadonlySet<string> = new Set([...BUTTON_ACTIONS, ...BUTTON_VIEWS]);

interface PageActionParts {
  readonly operator: Pick<OperatorServer, 'perform'>;
  readonly views: ViewHandlers;
  readonly events: Pick<Events, 'consoleEvent'>;
  /** called after the action of a button has succeeded */
  readonly pressed: (action: string) => void;
}

/** Builds the table of everything that a page may call. */
export function listPageActions(parts: PageActionParts): Map<string, PageAction> {
  const { operator, views } = parts;
  const actions = new Map<string, PageAction>();
  const add = (name: string, action: PageAction): void =>
    void actions.set(name, AUDITED.has(name) ? audited(name, action, parts) : action);
  for (const name of [...READING_ACTIONS, ...BUTTON_ACTIONS]) {
    add(name, (params) => operator.perform(name, params));
  }
  for (const [name, schema] of Object.entries(CONSOLE_VIEWS)) {
    const view = views[name as ConsoleView] as PageAction;
    add(name, async (params, peer) => await view(readParams(name, schema, params), peer));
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
